//! Runs the suite once, and keeps its output and its requests in the run directory.

use std::io;
use std::path::Path;
use std::process::Stdio;
use std::time::Duration;

use ordeal_core::Plan;
use ordeal_core::suite::{OUTPUT, SUITE_FOLDER, TRAFFIC, repetition_file};
use ordeal_os::program::{command, exit_code, spawn_async};
use ordeal_os::tail::Tail;
use ordeal_os::{beneath, secrets, threads};
use ordeal_runner::{Group, RunConfig, RunDir, RunError, SuiteHost, checks};
use ordeal_test_decisions::{Observation, Script};
use tokio::process::{Child, Command};

use super::fault_log;
use super::plugins::Plugins;

/// How much of the end of the output is kept.
const OUTPUT_BYTES_MAX: usize = 1 << 20;
/// How long output may still arrive after the suite has exited.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// The exit code of the suite, unless it had to be ended, and its output.
type SuiteExit = (Option<i32>, String);

/// Runs the suite, or else the command `setup` in its place. What stays in its process group is killed.
pub(super) async fn run(
    config: &RunConfig,
    host: &SuiteHost,
    setup: Option<&str>,
    plugins: Option<&Plugins>,
    timeout: Duration,
) -> io::Result<SuiteExit> {
    let RunConfig { plan, dir, interrupt, .. } = config;
    let Some(mut suite) = suite_command(plan, host, setup)? else {
        return Ok((None, "the service of `--in` is not running".to_owned()));
    };
    if setup.is_none() {
        host.discard_changes(suite.as_std_mut());
    }
    if let Some(plugins) = plugins {
        host.append_to_lists(suite.as_std_mut(), &plugins.list_entries());
    }
    let (reader, writer) = io::pipe()?;
    suite.envs(checks::environment(dir, plan.all_nodes())).envs([checks::WIDE_TERMINAL]);
    suite.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer).process_group(0);
    let mut child = spawn(&mut suite, host)?;
    let group = Group::of(suite.as_std(), &child);
    // The command holds the pipe open.
    drop(suite);

    let mut interrupt = interrupt.clone();
    let exit = async {
        let status = tokio::select! {
            status = tokio::time::timeout(timeout, child.wait()) => status.ok(),
            Ok(_) = interrupt.wait_for(|is_set| *is_set) => None,
        };
        let has_setup_exited = setup.is_some() && status.is_some();
        if has_setup_exited && let Some(group) = &group {
            group.let_daemons_detach().await;
        }
        drop(group);
        status.transpose()
    };
    let output = tokio::net::unix::pipe::Receiver::from_owned_fd(reader.into())?;
    let mut tail = Tail::new(OUTPUT_BYTES_MAX);
    let status = {
        let reading = tail.read(Some(output));
        tokio::pin!(reading, exit);
        tokio::select! {
            () = &mut reading => exit.await,
            status = &mut exit => {
                let _ = tokio::time::timeout(DRAIN_TIMEOUT, reading).await;
                status
            }
        }
    };
    Ok((status?.map(exit_code), secrets::mask_log(tail.text().as_bytes())))
}

/// Returns `None` if the suite is to run in a service that is down.
fn suite_command(plan: &Plan, host: &SuiteHost, setup: Option<&str>) -> io::Result<Option<Command>> {
    // The last word is the user's line. Those before it run that line in the user's folder.
    let Some([shell, shell_arguments @ .., line]) = plan.load_command().map(|load| &load.command[..]) else {
        return Err(io::Error::other("the plan has no command"));
    };
    let line = secrets::reveal(setup.unwrap_or(line));
    if host.home().is_some() {
        return Ok(host.command_at_home(&arguments(&line)).map(Command::from));
    }
    let mut suite = Command::from(command(secrets::reveal(shell)));
    suite.args(shell_arguments.iter().map(|word| secrets::reveal(word))).arg(line);
    Ok(Some(suite))
}

/// Turns a line for the shell into a program and its arguments.
///
/// A plain command needs no shell, which an image may lack, and an entrypoint may be the test runner itself.
fn arguments(line: &str) -> Vec<String> {
    let is_assignment = |word: &str| word.contains('=') && !word.starts_with('-');
    match plain_words(line) {
        Some(words) if words.first().is_some_and(|program| !is_assignment(program)) => words,
        _ => ["/bin/sh", "-c", line].map(str::to_owned).to_vec(),
    }
}

/// Splits a line into words. Returns `None` if it uses more of the shell than single quotes.
fn plain_words(line: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut is_quoted = false;
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        let is_plain = c.is_alphanumeric() || "-_./:,+@%=".contains(c);
        match c {
            '\'' => {
                is_quoted = !is_quoted;
                word.get_or_insert_default();
            }
            _ if is_quoted || is_plain => word.get_or_insert_default().push(c),
            '\\' if chars.next() == Some('\'') => word.get_or_insert_default().push('\''),
            ' ' => words.extend(word.take()),
            _ => return None,
        }
    }
    words.extend(word);
    if is_quoted { None } else { Some(words) }
}

/// Starts the suite from a thread of its own, because entering the suite's namespaces changes the thread.
fn spawn(suite: &mut Command, host: &SuiteHost) -> io::Result<Child> {
    let runtime = tokio::runtime::Handle::current();
    let spawn = || {
        host.enter()?;
        let _entered = runtime.enter();
        spawn_async(suite)
    };
    threads::apart("suite", spawn)?.ok_or_else(|| io::Error::other("a thread panicked"))?
}

/// Writes the files of a repetition, and completes what is known of it.
pub(super) fn save(
    dir: &RunDir,
    number: u32,
    script: &Script,
    exit: io::Result<SuiteExit>,
    ran: Observation,
) -> Result<Observation, RunError> {
    let (exit_code, output) = exit.map_err(|e| RunError::Harness(format!("cannot run the suite: {e}")))?;
    let ran = Observation { exit_code, output, file: repetition_file(number, OUTPUT), ..ran };
    write_files(dir.path(), number, script, &ran)
        .map_err(|e| RunError::Harness(format!("cannot write {}: {e}", ran.file)))?;
    Ok(ran)
}

fn write_files(run: &Path, number: u32, script: &Script, ran: &Observation) -> io::Result<()> {
    let requests = ran.requests.iter().map(|request| serde_json::json!(request));
    let connections = ran.connections.iter().map(|connection| serde_json::json!(connection));
    let traffic: String = requests.chain(connections).map(|line| format!("{line}\n")).collect();
    beneath::create_dir_all(run, &run.join(SUITE_FOLDER))?;
    let traffic_file = run.join(repetition_file(number, TRAFFIC));
    beneath::replace(run, &traffic_file, secrets::mask(&traffic).as_bytes())?;
    fault_log::append(run, number, &script.in_suite(&ran.injected))?;
    beneath::replace(run, &run.join(&ran.file), ran.output.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_come_back_as_they_were_given_and_only_other_lines_need_a_shell() {
        let words = ["pytest", "-k", "not it's $slow", "", "--junit=a/b.xml"];
        assert_eq!(arguments(&words.map(ordeal_report::shell_word).join(" ")), words);
        for line in ["make && make test", "CI=1 jest", "pytest t*", "echo 'open"] {
            assert_eq!(arguments(line), ["/bin/sh", "-c", line]);
        }
    }
}
