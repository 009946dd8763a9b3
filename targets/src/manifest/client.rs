//! Clients in any language: one process per client, which reads one JSON line per operation and answers each with
//! another.
//!
//! The format of the lines is that of [`wire`]. Only one operation is in progress at a time. If a program ends or
//! prints anything else, the client has failed, and its last operation may have happened.

use std::path::PathBuf;
use std::process::Stdio;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_core::{BoxFuture, Client, ErrorKind, Op, OpError, Outcome, assertions, program_in_image};
use ordeal_os::mutex::lock;
use ordeal_os::{logs, program, tail};
use ordeal_workloads::objects::{Call, wire};
use serde::Deserialize;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, ChildStdin, ChildStdout, Command};

use super::conduct::Conduct;
use crate::programs::LINE_BYTES_MAX;

/// The version of the protocol. Clients can read it in their environment.
pub const PROTOCOL: u32 = 1;
/// How often to check whether a program has started.
const POLL_EVERY: Duration = Duration::from_millis(2);
/// How long a client may take to exit when there are no more operations.
const EXIT_TIMEOUT: Duration = Duration::from_secs(1);
/// How much of a client's last error is quoted, in characters.
const QUOTE_CHARS_MAX: usize = 300;

/// How much of the end of the error output is read for that, in bytes.
const TAIL_BYTES: u64 = 4096;

/// How a client program is started.
#[derive(Clone, Debug)]
pub struct Program {
    /// An absolute path.
    pub path: PathBuf,
    /// Its arguments.
    pub args: Vec<String>,
    /// Variables in addition to the harness's own environment.
    pub env: Vec<(String, String)>,
    /// The working directory.
    pub folder: PathBuf,
    /// The file to which standard error is appended; others may use it too. `None`: it is discarded.
    pub complaints: Option<PathBuf>,
}

/// A client that runs a program.
pub struct CommandClient {
    program: Arc<Program>,
    calls: &'static [Call],
    running: Option<ClientProcess>,
    /// Whether the program was started, but has not read its first operation.
    starting: Arc<AtomicBool>,
    /// `None` outside a run, where no fault can explain an exit.
    conduct: Option<Conduct>,
    /// Whether its answers may name the node that it has chosen.
    routes: bool,
    /// The node that the last answer named.
    answered_by: Option<String>,
    /// `None` unless the program goes on after it has answered `info`.
    survivors: Option<Survivors>,
    /// Whether its last answer was `info`.
    answered_info: bool,
}

/// The processes of one node's clients that have answered `info`. Each continues as a later client.
#[derive(Clone, Default)]
pub(super) struct Survivors(Arc<Mutex<Vec<ClientProcess>>>);

/// The part of an answer that only routing clients give.
#[derive(Deserialize)]
struct Route {
    node: String,
}

struct ClientProcess {
    child: Child,
    stdin: ChildStdin,
    stdout: BufReader<ChildStdout>,
    /// Whether an operation was sent whose answer has not been read.
    busy: bool,
}

/// Why a request got no answer.
enum NoAnswer {
    /// The program printed this before it had read the request.
    Surplus(Vec<u8>),
    /// A line that begins like this is too long.
    TooLong(String),
    /// The program closed its input or output, after this incomplete line.
    Closed(String),
}

impl ClientProcess {
    /// Sends a request, and returns the next line that is not blank.
    async fn exchange(&mut self, request: &[u8], starting: &AtomicBool) -> Result<Vec<u8>, NoAnswer> {
        let closed = |_| NoAnswer::Closed(String::new());
        // What a new process prints first counts as its answer, however early it comes.
        if !starting.load(Ordering::Relaxed) {
            let in_pipe = rustix::io::ioctl_fionread(self.stdout.get_ref()).unwrap_or(0);
            let mut waiting = vec![0; self.stdout.buffer().len() + in_pipe as usize];
            self.stdout.read_exact(&mut waiting).await.map_err(closed)?;
            if !wire::trimmed(&waiting).is_empty() {
                return Err(NoAnswer::Surplus(waiting));
            }
        }
        self.stdin.write_all(request).await.map_err(closed)?;
        while starting.load(Ordering::Relaxed) {
            // It has started when it has read the line from the pipe, or closed it.
            let unread = rustix::io::ioctl_fionread(&self.stdin).unwrap_or(0);
            if unread == 0 || self.child.try_wait().is_ok_and(|status| status.is_some()) {
                starting.store(false, Ordering::Relaxed);
            } else {
                tokio::time::sleep(POLL_EVERY).await;
            }
        }
        let (mut stdout, mut line) = ((&mut self.stdout).take(LINE_BYTES_MAX), Vec::new());
        while wire::trimmed(&line).is_empty() || assertions::is_notice(&line) {
            line.clear();
            stdout.read_until(b'\n', &mut line).await.map_err(closed)?;
            if line.last() != Some(&b'\n') {
                let why = if stdout.limit() == 0 { NoAnswer::TooLong } else { NoAnswer::Closed };
                return Err(why(wire::quote(&line)));
            }
        }
        Ok(line)
    }
}

impl CommandClient {
    /// A client for an object with these operations. The program starts with the first operation.
    pub fn new(program: Arc<Program>, calls: &'static [Call]) -> Self {
        CommandClient {
            program,
            calls,
            running: None,
            starting: Arc::default(),
            conduct: None,
            routes: false,
            answered_by: None,
            survivors: None,
            answered_info: false,
        }
    }

    /// Makes it one of the clients of a run.
    pub(super) fn in_run(mut self, conduct: Conduct) -> Self {
        self.conduct = Some(conduct);
        self
    }

    /// Sets whether it chooses the node for each request itself.
    pub(super) fn routing(mut self, routes: bool) -> Self {
        self.routes = routes;
        self
    }

    /// Takes its process from these if there is one, and leaves it to them after an `info`.
    pub(super) fn sharing(mut self, survivors: Option<Survivors>) -> Self {
        self.running = survivors.as_ref().and_then(|survivors| lock(&survivors.0).pop());
        self.survivors = survivors;
        self
    }

    async fn ask(&mut self, op: &Op) -> Outcome {
        self.answered_by = None;
        self.answered_info = false;
        // The answer to a request that was cancelled would be taken for that of the next.
        self.running.take_if(|running| running.busy);
        let running = match &mut self.running {
            Some(running) => running,
            none => match self.program.start() {
                Ok(started) => {
                    self.starting.store(true, Ordering::Relaxed);
                    none.insert(started)
                }
                Err(why) => return Outcome::Fail(OpError::new(ErrorKind::Client, why)),
            },
        };
        let mut line = wire::request(op);
        line.push(b'\n');
        running.busy = true;
        let exchanged = running.exchange(&line, &self.starting).await;
        running.busy = false;
        let why = match exchanged {
            Ok(answer) => return self.outcome(op, &answer),
            Err(NoAnswer::Surplus(output)) => {
                let why = format!("it printed more than one line for an operation: {}", wire::quote(&output));
                self.retire(output);
                why
            }
            Err(NoAnswer::TooLong(beginning)) => {
                self.running = None;
                format!("its answer is longer than {} MiB: {beginning}", LINE_BYTES_MAX >> 20)
            }
            Err(NoAnswer::Closed(half)) => {
                let why = self.why_it_ended(half).await;
                if self.conduct.as_ref().is_some_and(|conduct| !conduct.note_exit(&op.f)) {
                    return wire::unknown(self.calls, op, OpError::new(ErrorKind::ClientExited, why));
                }
                why
            }
        };
        wire::client_error(self.calls, op, &why)
    }

    fn outcome(&mut self, op: &Op, answer: &[u8]) -> Outcome {
        if self.routes {
            self.answered_by = serde_json::from_slice(wire::trimmed(answer)).ok().map(|Route { node }| node);
        }
        let outcome = match &self.conduct {
            Some(conduct) => {
                conduct.note_answer(&op.f);
                conduct.decoder.outcome(self.calls, op, answer)
            }
            None => wire::outcome(self.calls, op, answer),
        };
        if matches!(&outcome, Outcome::Fail(why) | Outcome::Info(why) if why.kind.is_client_error()) {
            // It is unknown to which operation its next line would belong.
            match wire::is_result(answer) {
                true => self.retire(Vec::new()),
                false => self.running = None,
            }
        }
        self.answered_info = matches!(outcome, Outcome::Info(_));
        outcome
    }

    /// Closes the program's input, so that it can exit cleanly, and looks for a surplus answer in the rest of its
    /// output, which begins with `rest`. If an answer is outstanding, the program is killed.
    fn retire(&mut self, mut rest: Vec<u8>) {
        if let Some(conduct) =
            self.conduct.as_ref().filter(|_| self.running.as_ref().is_some_and(|it| it.busy))
        {
            conduct.note_kill();
        }
        let (running, runtime) = (self.running.take(), tokio::runtime::Handle::try_current());
        let (Some(ClientProcess { mut child, stdin, stdout, busy: false }), Ok(runtime)) = (running, runtime)
        else {
            return;
        };
        drop(stdin);
        let conduct = self.conduct.clone();
        runtime.spawn(async move {
            let mut stdout = stdout.take(LINE_BYTES_MAX);
            let exit = async { tokio::join!(stdout.read_to_end(&mut rest), child.wait()) };
            let _ = tokio::time::timeout(EXIT_TIMEOUT, exit).await;
            if let Some(conduct) = conduct {
                conduct.note_surplus(&rest);
            }
        });
    }

    /// Why the program closed its output: how it ended, and its last error.
    async fn why_it_ended(&mut self, half: String) -> String {
        let name = self.program.name();
        let status = match self.running.take() {
            Some(mut running) => tokio::time::timeout(EXIT_TIMEOUT, running.child.wait()).await,
            None => return format!("{name} is not running"),
        };
        let how = match status {
            Ok(Ok(status)) => format!("{name} ended ({status}) without an answer"),
            _ => format!("{name} closed its output without an answer"),
        };
        let half = if half.is_empty() { half } else { format!(", having printed {half}") };
        match self.program.last_error() {
            Some(error) => format!("{how}{half}; it said: {error}"),
            None => format!("{how}{half}"),
        }
    }
}

impl Program {
    /// Its path, for messages.
    pub(super) fn name(&self) -> String {
        program_in_image(&self.args).map_or_else(|| self.path.display().to_string(), str::to_owned)
    }

    /// Starts it with a pipe as its standard output. It is killed when the child is dropped.
    pub(super) fn spawn(&self, stdin: Stdio, stderr: Stdio) -> std::io::Result<Child> {
        let mut command = Command::from(program::command(&self.path));
        command.args(&self.args).envs(self.env.iter().cloned()).current_dir(&self.folder).kill_on_drop(true);
        program::spawn_async(command.stdin(stdin).stdout(Stdio::piped()).stderr(stderr))
    }

    fn start(&self) -> Result<ClientProcess, String> {
        let cannot = |e: std::io::Error| format!("cannot start {}: {e}", self.name());
        let stderr = match &self.complaints {
            Some(file) => Stdio::from(logs::append(file.parent().unwrap_or(file), file).map_err(cannot)?),
            None => Stdio::null(),
        };
        let mut child = self.spawn(Stdio::piped(), stderr).map_err(cannot)?;
        match (child.stdin.take(), child.stdout.take()) {
            (Some(stdin), Some(stdout)) => {
                Ok(ClientProcess { child, stdin, stdout: BufReader::new(stdout), busy: false })
            }
            _ => Err(format!("{} has no input or output", self.name())),
        }
    }

    fn last_error(&self) -> Option<String> {
        // Only the end is read: all clients of a node write to this file, so it can be long.
        let text = tail::of_file(self.complaints.as_ref()?, TAIL_BYTES).ok()?;
        let last = text.lines().rev().map(str::trim).find(|line| !line.is_empty())?;
        Some(last.chars().take(QUOTE_CHARS_MAX).collect())
    }
}

impl Client for CommandClient {
    fn starting(&self) -> Option<Arc<AtomicBool>> {
        Some(Arc::clone(&self.starting))
    }

    fn pid(&self) -> Option<i32> {
        self.running.as_ref()?.child.id()?.try_into().ok()
    }

    fn answered_by(&self) -> Option<&str> {
        self.answered_by.as_deref()
    }

    fn invoke<'a>(&'a mut self, op: &'a Op) -> BoxFuture<'a, Outcome> {
        Box::pin(self.ask(op))
    }
}

impl Drop for CommandClient {
    fn drop(&mut self) {
        match self.survivors.as_ref().filter(|_| self.answered_info) {
            Some(survivors) => lock(&survivors.0).extend(self.running.take()),
            None => self.retire(Vec::new()),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, Write};
    use std::net::{TcpListener, TcpStream};
    use std::task::{Context, Poll, Waker};

    use ordeal_core::memory::MemoryTarget;
    use ordeal_core::{Ask, Event, EventKind, History, Key, Next, Plan, Process, Target, Verdict};
    use serde_json::{Value, json};

    use super::*;

    /// A shell script that is a client: it forwards lines to a port on the loopback interface, and the answers back.
    const RELAY: &str = "exec 3<>/dev/tcp/127.0.0.1/$0; cat <&3 & cat >&3; kill $!";

    fn program(path: &str, args: &[&str], complaints: Option<PathBuf>) -> Arc<Program> {
        let args = args.iter().map(|&arg| arg.to_owned()).collect();
        Arc::new(Program { path: path.into(), args, env: Vec::new(), folder: "/".into(), complaints })
    }

    /// Serves an object of the memory target to every connection.
    fn serve(workload: &'static str) -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let port = listener.local_addr().unwrap().port();
        let target = MemoryTarget::new(None).unwrap();
        std::thread::spawn(move || {
            for stream in listener.incoming().map_while(Result::ok) {
                let client = target.client(workload, &crate::tests::cluster(1).nodes[0]).unwrap();
                std::thread::spawn(move || answer(&stream, client));
            }
        });
        port
    }

    fn answer(stream: &TcpStream, mut client: Box<dyn Client>) {
        for line in std::io::BufReader::new(stream).lines().map_while(Result::ok) {
            let mut asked: Value = serde_json::from_str(&line).unwrap();
            let key: Option<Key> = serde_json::from_value(asked["key"].take()).unwrap();
            let op =
                Op { f: asked["f"].as_str().unwrap().to_owned().into(), key, value: asked["value"].take() };
            let mut invoked = client.invoke(&op);
            let Poll::Ready(outcome) = invoked.as_mut().poll(&mut Context::from_waker(Waker::noop())) else {
                panic!("the memory target never waits")
            };
            let answer = match outcome {
                Outcome::Ok(value) => json!({ "type": "ok", "value": value }),
                Outcome::Fail(why) => json!({ "type": "fail", "error": why.text }),
                Outcome::Info(why) => json!({ "type": "info", "error": why.text }),
            };
            // In a single write: after a small one, the next would wait for its acknowledgement.
            (&mut &*stream).write_all(format!("{answer}\n").as_bytes()).unwrap();
        }
    }

    #[tokio::test]
    async fn every_object_works_through_a_program() {
        for entry in ordeal_workloads::WORKLOADS.iter().filter(|entry| !entry.calls.is_empty()) {
            let port = serve(entry.name).to_string();
            let relay = program("/bin/bash", &["-c", RELAY, &port], None);
            let workload = (entry.build)();
            let plan = Plan { keys: 3, seed: 5, ..Plan::nothing(entry.name, "memory") };
            let mut clients: Vec<_> =
                (0..3).map(|_| CommandClient::new(Arc::clone(&relay), entry.calls)).collect();
            let mut events: Vec<Event> = Vec::new();
            let mut record = |client: usize, kind, op: &Op, value: Value| {
                let (index, process) = (events.len() as u64, Process::Client(client as u64));
                let (f, key) = (op.f.clone(), op.key.clone());
                events.push(Event {
                    index,
                    time: index,
                    process,
                    kind,
                    f,
                    value,
                    key,
                    node: None,
                    error: None,
                });
                events[index as usize].clone()
            };
            let mut load = workload.generator(&plan);
            let opening = workload.opening(&plan).into_iter().map(|op| (0, Next::Op(op)));
            let mut opening = opening.collect::<Vec<_>>().into_iter();
            let mut succeeded = 0;
            for n in 0..200 {
                let drawn = || {
                    let thread = n % 3;
                    (thread, load.next(Ask { process: thread as u64, thread, node: 0, ..Ask::default() }))
                };
                let (at, Next::Op(op)) = opening.next().unwrap_or_else(drawn) else { continue };
                record(at, EventKind::Invoke, &op, op.value.clone());
                let event = match clients[at].invoke(&op).await {
                    Outcome::Ok(value) => record(at, EventKind::Ok, &op, value),
                    Outcome::Fail(why) => {
                        assert!(!why.kind.is_client_error(), "{}: {why}", entry.name);
                        record(at, EventKind::Fail, &op, op.value.clone())
                    }
                    Outcome::Info(why) => panic!("{}: {op:?}: {why}", entry.name),
                };
                succeeded += usize::from(event.kind == EventKind::Ok);
                load.observe(&event);
            }
            assert!(succeeded > 30, "{}: {succeeded}", entry.name);
            let history = History { events, truncated: None };
            for checker in workload.checkers(&plan) {
                let finding = checker.check(&history);
                assert_ne!(finding.verdict, Verdict::Invalid, "{}: {finding:?}", entry.name);
            }
        }
    }

    /// The errors of successive reads through this script, as a client of a run.
    async fn errors(script: &str, reads: usize, home: &std::path::Path) -> Vec<String> {
        let calls = ordeal_workloads::find("register").unwrap().calls;
        let client = CommandClient::new(program("/bin/sh", &["-c", script, r#"{"type":"ok"}"#], None), calls);
        let mut client = client.in_run(Conduct::default().at(home.to_owned()));
        let mut errors = Vec::new();
        for _ in 0..reads {
            if let Outcome::Fail(why) = client.invoke(&Op::new("read", Key::Int(1), Value::Null)).await {
                errors.push(why.text);
            }
        }
        errors
    }

    #[tokio::test]
    async fn only_a_breach_of_the_protocol_is_an_error_of_the_client() {
        let home = tempfile::tempdir().unwrap();
        let exited = "client exited";
        for (script, reads, expected) in [
            (r#"printf '\357\273\277\n'; while read op; do printf '\n%s\n\r\n' "$0"; done"#, 3, &[][..]),
            (r#"while read op; do printf '%s\n%s\n' "$0" "$0"; done"#, 2, &["client error: it printed more"]),
            ("read op; exec cat /dev/zero", 1, &["client error: its answer is longer than 64 MiB"]),
            (r#"read op; echo "$0"; read op"#, 6, &[exited; 3]),
            ("read op", 3, &[exited, exited, "client error"]),
        ] {
            let errors = errors(script, reads, home.path()).await;
            assert_eq!(errors.len(), expected.len(), "{script}: {errors:?}");
            for (error, expected) in errors.iter().zip(expected) {
                assert!(error.starts_with(expected) && error.len() < 1_000, "{script}: {error}");
            }
        }
    }

    #[tokio::test]
    async fn the_error_of_a_failed_client_names_the_cause() {
        let complaints = tempfile::NamedTempFile::new().unwrap();
        let log = || Some(complaints.path().to_path_buf());
        let calls = ordeal_workloads::find("register").unwrap().calls;
        let (read, write) =
            (Op::new("read", Key::Int(1), Value::Null), Op::new("write", Key::Int(1), json!(2)));
        for (script, expected) in [
            ("read line; echo no module named redis >&2; exit 1", "it said: no module named redis"),
            ("read line; echo connected; sleep 100", "connected"),
            ("read line; printf '{\"type\":\"ok\"'", "having printed {\"type\":\"ok\""),
        ] {
            let mut client = CommandClient::new(program("/bin/sh", &["-c", script], log()), calls);
            let Outcome::Info(why) = client.invoke(&write).await else { panic!("a write is indefinite") };
            assert!(why.kind.is_client_error() && why.text.contains(expected), "{why}");
            let Outcome::Fail(why) = client.invoke(&read).await else { panic!("a read must fail") };
            assert!(why.kind.is_client_error(), "a new process must be asked: {why}");
        }
        let mut missing = CommandClient::new(program("/no/such/client", &[], None), calls);
        assert!(
            matches!(missing.invoke(&write).await, Outcome::Fail(why) if why.text.contains("/no/such/client"))
        );
    }
}
