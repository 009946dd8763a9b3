//! Runs the suite once, and keeps its output and its requests in the run directory.

use std::io;
use std::process::Stdio;
use std::time::Duration;

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use ordeal_core::Container;
use ordeal_os::program::{command, exit_code, spawn_async};
use ordeal_os::tail::Tail;
use ordeal_os::{beneath, secrets};
use ordeal_runner::{RunConfig, RunDir, RunError, checks};
use ordeal_suite::decide::Ran;
use tokio::process::{Child, Command};

/// The folder in the run directory.
const FOLDER: &str = "suite";
/// How much of the end of the output is kept.
const OUTPUT_BYTES_MAX: usize = 1 << 20;
/// How long output may still arrive after the suite has exited.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);

/// Returns the exit code, unless the suite had to be ended, and its output. What it leaves running is killed.
pub(super) async fn run(config: &RunConfig, timeout: Duration) -> io::Result<(Option<i32>, String)> {
    let RunConfig { plan, dir, interrupt, .. } = config;
    let words = plan.load_command().and_then(|load| load.command.split_first());
    let (program, args) = words.ok_or_else(|| io::Error::other("the plan has no command"))?;
    let (output, written) = io::pipe()?;
    let mut suite = Command::from(command(program));
    suite
        .args(args.iter().map(|word| secrets::reveal(word)))
        .envs(checks::environment(dir, plan.all_nodes()))
        .envs([checks::WIDE_TERMINAL]);
    suite
        .stdin(Stdio::null())
        .stdout(written.try_clone()?)
        .stderr(written)
        .process_group(0)
        .kill_on_drop(true);
    let mut child = spawn_apart(&mut suite, dir)?;
    // It holds the pipe open.
    drop(suite);
    let group = child.id().map(|pid| Pid::from_raw(pid as i32));
    let output = tokio::net::unix::pipe::Receiver::from_owned_fd(output.into())?;
    let (mut tail, mut interrupt) = (Tail::new(OUTPUT_BYTES_MAX), interrupt.clone());
    let exit = async {
        let status = tokio::select! {
            status = tokio::time::timeout(timeout, child.wait()) => status.ok(),
            Ok(_) = interrupt.wait_for(|is_set| *is_set) => None,
        };
        // An error means that nothing is left.
        group.inspect(|group| _ = killpg(*group, Signal::SIGKILL));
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

/// Starts the suite where it cannot see the files of nodes and checks. Test runners search the project, which may contain
/// the run, and would trip over copies of their tests and over links that only work in a node.
fn spawn_apart(suite: &mut Command, dir: &RunDir) -> io::Result<Child> {
    let runtime = tokio::runtime::Handle::current();
    let spawn = || {
        // It concerns only this thread, and what that starts.
        unshare(CloneFlags::CLONE_NEWNS)?;
        for folder in [dir.path().join("nodes"), dir.path().join(Container::SHARED), dir.checks()]
            .iter()
            .filter(|folder| folder.is_dir())
        {
            mount(Some("tmpfs"), folder, Some("tmpfs"), MsFlags::MS_RDONLY, None::<&str>)?;
        }
        let _entered = runtime.enter();
        spawn_async(suite)
    };
    std::thread::scope(|scope| scope.spawn(spawn).join())
        .map_err(|_| io::Error::other("a thread panicked"))?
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
        let requests: String =
            ran.requests.iter().map(|request| format!("{}\n", serde_json::json!(request))).collect();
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
