//! `ordeal`: tests distributed systems.
//!
//! It parses the arguments, passes a request to [`ordeal_engine`] or another library, and prints the events and the
//! result. No other crate prints.

mod args;
mod commands;
mod events;
mod excerpt;
mod exit;
mod history;
mod memory;
mod program_name;
mod progress;
mod runs;
mod summaries;
mod terminal;

use std::ffi::OsString;
use std::io::Write;
use std::process::ExitCode;

use clap::CommandFactory;
use clap::error::ErrorKind;
use ordeal_engine::Exit;

use crate::args::{Args, BenchCommand, ClientCommand, Command, FaultCommand, NewCommand, TargetCommand};

fn main() -> ExitCode {
    let argv: Vec<OsString> = std::env::args_os().collect();
    if argv.get(1).is_some_and(|first| first == ordeal_runner::sandbox::INIT_COMMAND) {
        return ExitCode::from(ordeal_runner::sandbox::init_main(&argv[2..]) as u8);
    }
    if argv.get(1).is_some_and(|first| first == ordeal_runner::sandbox::EXEC_COMMAND) {
        return ExitCode::from(commands::session::exec_for_cluster(&argv[2..]));
    }
    if argv.get(1).is_some_and(|first| first == ordeal_core::IN_IMAGE_COMMAND) {
        return ExitCode::from(commands::image::run_in(&argv[2..]));
    }
    // Building the parser would take a tenth of the time of a short trial.
    if let [_, first, _, out, ..] = &argv[..]
        && first == ordeal_crash_test::TRIAL_COMMAND
    {
        return commands::crash_test::trial(out.as_ref()).unwrap_or_else(|error| exit::report(&error)).into();
    }
    // Ordeal's own processes print no advice, and must start quickly.
    if argv.get(1).is_none_or(|first| first != "node" && !first.as_encoded_bytes().starts_with(b"__")) {
        program_name::find(|| Args::command().get_subcommands().map(|it| it.get_name().to_owned()).collect());
    }
    let argv = args::spelled_out(argv);
    let args = match args::parse(&argv) {
        Ok(args) => args,
        Err(error) => return refuse(&argv, &error).into(),
    };
    let execute = || dispatch(&args).inspect_err(|error| summaries::write_error(&args.command, error));
    // A panic must not look like a verdict.
    match std::panic::catch_unwind(execute) {
        Ok(Ok(code)) => code,
        Ok(Err(error)) => exit::report(&error).into(),
        Err(_) => Exit::Harness.into(),
    }
}

/// Prints the help or the version that was asked for, or why the command line is refused.
fn refuse(argv: &[OsString], error: &clap::Error) -> Exit {
    if !error.use_stderr() {
        let help = error.render();
        exit::print(&if terminal::style().colours { help.ansi().to_string() } else { help.to_string() });
    } else if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        let _ = write!(std::io::stderr(), "{}", program_name::pasteable(&error.to_string()));
    } else if let Some(hint) = args::hint(argv, error) {
        terminal::warn(&format!("ordeal: {hint}"));
    } else {
        terminal::warn(error.to_string().trim_end());
    }
    if error.use_stderr() { Exit::Usage } else { Exit::Valid }
}

fn dispatch(args: &Args) -> anyhow::Result<ExitCode> {
    if args.quiet {
        terminal::be_quiet();
    }
    if args.verbose || std::env::var_os("ORDEAL_VERBOSE").is_some_and(|value| value == "1") {
        terminal::be_verbose();
    }
    ordeal_images::report_progress_to(|line| terminal::eprint(&format!("ordeal: {line}")));
    ordeal_images::report_warnings_to(|line| terminal::warn(&format!("ordeal: {line}")));
    let exit = match &args.command {
        // These may end with other codes, such as that of the user's command.
        Command::Run(args) => return commands::run::main(args).map(ExitCode::from),
        Command::Test(args) => return commands::test::main(args).map(ExitCode::from),
        Command::Up(args) => return commands::run::up(args).map(ExitCode::from),
        Command::Session(command) => return commands::session::main(command).map(ExitCode::from),
        Command::Audit(args) => commands::audit::main(args),
        Command::Repeat(args) => commands::campaigns::repeat(args),
        Command::Shrink(args) => commands::campaigns::shrink(args),
        Command::Search(args) => commands::campaigns::search(args),
        Command::CrashTest(args) => commands::crash_test::main(args),
        Command::Merge(args) => commands::campaigns::merge(args),
        Command::Check(args) => commands::check::main(args),
        Command::Compare(args) => commands::campaigns::compare(args),
        Command::Show(args) => commands::show::main(args),
        Command::Report(args) => commands::check::report(args),
        Command::Export(args) => commands::export::main(args),
        Command::Generate(args) => commands::generate::main(args),
        Command::Bench(BenchCommand::Checkers(args)) => commands::bench::main(args),
        Command::Bench(BenchCommand::Runs(args)) => commands::bench_runs::main(args),
        Command::Bench(BenchCommand::Row { id }) => commands::bench::row(id),
        Command::Bench(BenchCommand::Clients) => commands::bench_clients::main(),
        Command::Bench(BenchCommand::Search(args)) => commands::campaigns::bench_search(args),
        Command::EchoClient => commands::bench_clients::echo(),
        Command::New(NewCommand::Target { folder, from, without }) => {
            commands::new::target(folder, from, &without.services)
        }
        Command::Target(TargetCommand::Check(args)) => commands::target::check(args),
        Command::Client(ClientCommand::Check { command, without }) => {
            commands::client::check(command, without)
        }
        Command::List(args) => commands::list::main(args),
        Command::Fault(FaultCommand::Test(args)) => commands::fault::test(args),
        Command::TrivialNode(args) => commands::node::trivial(args),
        Command::Image(command) => commands::image::main(command),
        Command::Doctor { apparmor: true } => commands::doctor::print_profile(),
        Command::Doctor { apparmor: false } => commands::doctor::main(),
        Command::MaelstromNode { settings, command } => commands::node::maelstrom(settings, command),
        Command::Node(args) => commands::node::main(args),
        Command::Schema { file } => commands::schema::main(*file),
        Command::Completions { shell } => commands::manual::completions(*shell),
        Command::Man { dir } => commands::manual::pages(dir),
        Command::Try { mechanism, dir } => commands::doctor::trial(mechanism, dir),
    };
    exit.map(ExitCode::from)
}
