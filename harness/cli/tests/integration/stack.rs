//! A small system with roles for tests: two proxies in front of the service of `ordeal new target`, and a worker.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::common::{need_sandbox, ordeal, output, stderr, stdout};

const MANIFEST: &str = r#"
name = "stack"
workload = "register"
client = ["./client.py", "{ip}", "8000"]
faults = "kill(one, api) at 500ms for 500ms"
duration = "2s"
warmup = "500ms"
rate = 50
keys = 3

[roles.db]
program = "./server.py"
args = ["{ip}", "7000", "{data_dir}/log"]
ready = { port = 7000 }
primary = ["true"]
setup = ["touch", "{dir}/schema"]

[roles.api]
count = 2
clients = true
after = ["db"]
before = [["test", "-e", "{dir}/schema"]]
program = "python3"
args = ["{dir}/proxy.py", "{ip}", "db"]
ready = { port = 8000 }

[roles.worker]
program = "sh"
args = ["-c", "echo working; exec sleep 1000"]
ready = { log = "working" }
"#;

const PROXY: &str = r#"
import socket, socketserver, sys

class Proxy(socketserver.StreamRequestHandler):
    def handle(self):
        with socket.create_connection((sys.argv[2], 7000), 0.5) as db:
            answers = db.makefile("rb")
            for line in self.rfile:
                db.sendall(line)
                self.wfile.write(answers.readline() or sys.exit())

class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address, daemon_threads = True, True

Server((sys.argv[1], 8000), Proxy).serve_forever()
"#;

/// The folder of the system.
pub(crate) struct Stack {
    dir: tempfile::TempDir,
}

impl Stack {
    /// The system, with these changes to its files.
    pub(crate) fn new(changes: &[(&str, &str, &str)]) -> Stack {
        need_sandbox();
        let stack = Stack { dir: tempfile::tempdir().unwrap() };
        assert!(output(&["new", "target", stack.target().to_str().unwrap()]).status.success());
        fs::write(stack.target().join("target.toml"), MANIFEST).unwrap();
        fs::write(stack.target().join("proxy.py"), PROXY).unwrap();
        for (file, from, to) in changes {
            let before = fs::read_to_string(stack.target().join(file)).unwrap();
            assert!(before.contains(from), "{file} has no {from}");
            fs::write(stack.target().join(file), before.replace(from, to)).unwrap();
        }
        stack
    }

    pub(crate) fn folder(&self) -> &Path {
        self.dir.path()
    }

    pub(crate) fn target(&self) -> PathBuf {
        self.folder().join("stack")
    }

    /// The run directory.
    pub(crate) fn run(&self) -> PathBuf {
        self.folder().join("run")
    }

    /// The exit code and all output of `ordeal run` or `ordeal up`, with a new run directory.
    pub(crate) fn ordeal(&self, command: &str, args: &[&str]) -> (Option<i32>, String) {
        let _ = fs::remove_dir_all(self.run());
        let mut ordeal = ordeal(&[command, "--target", "./stack", "--out", "run", "--seed", "1"]);
        let ran = ordeal.args(args).current_dir(self.folder()).output().unwrap();
        (ran.status.code(), stdout(&ran) + &stderr(&ran))
    }

    pub(crate) fn history(&self) -> Vec<Value> {
        let text = fs::read_to_string(self.run().join("history.jsonl")).unwrap();
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    pub(crate) fn plan(&self) -> Value {
        serde_json::from_str(&fs::read_to_string(self.run().join("plan.json")).unwrap()).unwrap()
    }
}
