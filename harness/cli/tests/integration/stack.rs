//! A small system with roles for tests: two proxies in front of the service of `ordeal new target`, and a worker.

use std::fs;
use std::path::PathBuf;

use serde_json::Value;

use crate::common::{Folder, Printed, need_sandbox};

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
    pub(crate) dir: Folder,
}

impl Stack {
    /// The system, with these changes to its files.
    pub(crate) fn new(changes: &[(&str, &str, &str)]) -> Stack {
        need_sandbox();
        let dir = Folder::new();
        dir.call("new target stack").exits(0);
        dir.write("stack/target.toml", MANIFEST);
        dir.write("stack/proxy.py", PROXY);
        for (file, from, to) in changes {
            dir.replace(&format!("stack/{file}"), from, to);
        }
        Stack { dir }
    }

    pub(crate) fn target(&self) -> PathBuf {
        self.dir.path("stack")
    }

    /// The run directory.
    pub(crate) fn run(&self) -> PathBuf {
        self.dir.path("run")
    }

    /// Calls `ordeal run` or `ordeal up`, with a new run directory.
    pub(crate) fn ordeal(&self, command: &str, more: &str) -> Printed {
        let _ = fs::remove_dir_all(self.run());
        self.dir.call(&format!("{command} --target ./stack --out run --seed 1 {more}"))
    }

    pub(crate) fn history(&self) -> Vec<Value> {
        self.dir.json_lines("run/history.jsonl")
    }

    pub(crate) fn plan(&self) -> Value {
        self.dir.json("run/plan.json")
    }
}
