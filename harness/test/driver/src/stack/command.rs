//! Runs the suite once, and keeps its output and its requests in the run directory.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use ordeal_os::program::{command, exit_code, spawn_async};
use ordeal_os::tail::Tail;
use ordeal_os::{beneath, secrets, threads};
use ordeal_runner::internal::{Group, SuiteHost};
use ordeal_runner::{RunConfig, RunDir, RunError, checks};
use ordeal_test_decisions::Ran;
use tokio::process::{Child, Command};

/// The folder in the run directory.
const FOLDER: &str = "suite";
/// How much of the end of the output is kept.
const OUTPUT_BYTES_MAX: usize = 1 << 20;
/// How long output may still arrive after the suite has exited.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the exit code, unless the suite had to be ended, and its output. What it leaves running is killed.
/// `setup`: what to run in place of the suite.
pub(super) async fn run(
    config: &RunConfig,
    host: &SuiteHost,
    setup: Option<&str>,
    timeout: Duration,
) -> io::Result<(Option<i32>, String)> {
    let RunConfig { plan, dir, interrupt, .. } = config;
    let mut words = plan.load_command().map(|load| load.command.clone()).unwrap_or_default();
    // The last word is the user's line. Those before run it in the user's folder.
    let line = words.pop().ok_or_else(|| io::Error::other("the plan has no command"))?;
    words.push(setup.map_or(line, str::to_owned));
    let words = Vec::from_iter(words.iter().map(|word| secrets::reveal(word)));
    let mut suite = if host.home().is_none() {
        let mut suite = Command::from(command(&words[0]));
        suite.args(&words[1..]);
        suite
    } else if let Some(suite) = host.command_at_home(&arguments(&words[words.len() - 1])) {
        Command::from(suite)
    } else {
        return Ok((None, "the service of `--in` is not running".to_owned()));
    };
    let (output, written) = io::pipe()?;
    suite.envs(checks::environment(dir, plan.all_nodes())).envs([checks::WIDE_TERMINAL]);
    suite.stdin(Stdio::null()).stdout(written.try_clone()?).stderr(written).process_group(0);
    let mut child = spawn(&mut suite, host)?;
    let group = Group::of(suite.as_std(), &child);
    // It holds the pipe open.
    drop(suite);
    let output = tokio::net::unix::pipe::Receiver::from_owned_fd(output.into())?;
    let (mut tail, mut interrupt) = (Tail::new(OUTPUT_BYTES_MAX), interrupt.clone());
    let exit = async {
        let status = tokio::select! {
            status = tokio::time::timeout(timeout, child.wait()) => status.ok(),
            Ok(_) = interrupt.wait_for(|is_set| *is_set) => None,
        };
        drop(group);
        status.transpose()
    };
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
    Ok((status?.map(exit_code), secrets::mask(&tail.text())))
}

/// The words of a line for the shell. A plain command needs no shell, which an image may lack, and an entrypoint may be the
/// test runner itself.
fn arguments(line: &str) -> Vec<String> {
    let in_shell = || ["/bin/sh", "-c", line].map(str::to_owned).to_vec();
    let mut words = Vec::new();
    let mut word = None::<String>;
    let mut is_quoted = false;
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        match c {
            '\'' => {
                is_quoted = !is_quoted;
                word.get_or_insert_default();
            }
            _ if is_quoted || c.is_alphanumeric() || "-_./:,+@%=".contains(c) => {
                word.get_or_insert_default().push(c);
            }
            '\\' if chars.next() == Some('\'') => word.get_or_insert_default().push('\''),
            ' ' => words.extend(word.take()),
            _ => return in_shell(),
        }
    }
    words.extend(word);
    let is_assignment = |first: &String| first.contains('=') && !first.starts_with('-');
    if is_quoted || words.first().is_none_or(is_assignment) { in_shell() } else { words }
}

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
    ended: io::Result<(Option<i32>, String)>,
    ran: Ran,
) -> Result<Ran, RunError> {
    let (exit_code, output) = ended.map_err(|e| RunError::Harness(format!("cannot run the suite: {e}")))?;
    let file = format!("{FOLDER}/{number}.log");
    let write = || {
        let connections = ran.connections.iter().map(|it| serde_json::json!(it));
        let lines = ran.requests.iter().map(|it| serde_json::json!(it)).chain(connections);
        let requests: String = lines.map(|line| format!("{line}\n")).collect();
        let (root, folder) = (dir.path(), dir.path().join(FOLDER));
        beneath::create_dir_all(root, &folder)?;
        beneath::replace(
            root,
            &folder.join(format!("{number}.requests.jsonl")),
            secrets::mask(&requests).as_bytes(),
        )?;
        beneath::replace(root, &root.join(&file), output.as_bytes())
    };
    write().map_err(|e| RunError::Harness(format!("cannot write {file}: {e}")))?;
    Ok(Ran { exit_code, output, file, ..ran })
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
