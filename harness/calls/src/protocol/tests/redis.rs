//! Tests what counts as a write in Redis.

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;

use super::*;
use crate::protocol::redis::COMMANDS;

#[test]
fn a_command_is_what_the_table_says_however_its_name_ends() {
    for (command, expected) in [
        ("ZREVRANGEBYSCORE a 1 0", Some((Access::Read, false))),
        ("SETRANGE a 1 b", Some((Access::Write, false))),
        ("GEORADIUSBYMEMBER a b 1 m", Some((Access::Write, false))),
        ("BLPOP a 1", Some((Access::Write, true))),
        ("JSON.GET a", Some((Access::Unknown, false))),
        ("PING", None),
    ] {
        let label = Decoder::default().caller_sent(&redis(&[command]), false);
        assert_eq!(label.map(|it| (it.access, it.is_blocking_pop)), expected, "{command}");
    }
}

/// The answer to `COMMAND` of `FOLDER/PRODUCT-server`.
fn real_commands(folder: &Path, product: &str) -> Vec<Value> {
    let dir = tempfile::tempdir().unwrap();
    let program = |name: &str| {
        let mut command = Command::new(folder.join(format!("{product}-{name}")));
        command.current_dir(dir.path());
        command
    };
    let mut server = program("server")
        .args(["--port", "0", "--unixsocket", "socket"])
        .stdout(Stdio::null())
        .spawn()
        .unwrap();
    let began = Instant::now();
    let commands = loop {
        let answer = program("cli").args(["-s", "socket", "-2", "--json", "COMMAND"]).output();
        let commands = answer.ok().and_then(|answer| serde_json::from_slice(&answer.stdout).ok());
        if commands.is_some() || began.elapsed() > ordeal_testing::BOUND {
            break commands;
        }
        std::thread::sleep(Duration::from_millis(100));
    };
    server.kill().unwrap();
    server.wait().unwrap();
    commands.unwrap()
}

/// What the table must say about an entry of `COMMAND`.
fn kind(name: &str, entry: &Value) -> &'static str {
    let mut with_subcommands = vec![entry];
    with_subcommands.extend(entry[9].as_array().unwrap());
    let has = |flag: &str| with_subcommands.iter().any(|it| it[2].as_array().unwrap().contains(&flag.into()));
    match name {
        // Their flags do not say what a script or a message does.
        "EVAL" | "EVALSHA" | "FCALL" | "PUBLISH" | "SPUBLISH" => "write",
        // They use no key, but their caller acts on the answer.
        "TIME" | "WAIT" | "WAITAOF" => "read",
        // Clients only ask it for the slots.
        "CLUSTER" => "none",
        _ if has("write") && has("blocking") => "pop",
        _ if has("write") => "write",
        _ if has("readonly") => "read",
        _ => "none",
    }
}

#[test]
#[ignore = "long"]
fn the_table_of_commands_is_that_of_the_real_servers() {
    if ordeal_testing::lacks_program("redis-server", "redis-server") {
        return;
    }
    let mut entries = real_commands(Path::new(""), "redis");
    // `.ci/run` installs Valkey there.
    let conda = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../target/conda/bin");
    if conda.join("valkey-server").exists() {
        entries.extend(real_commands(&conda, "valkey"));
    }
    assert!(entries.len() > 200);
    let mut lacking = Vec::new();
    for entry in &entries {
        let name = entry[0].as_str().unwrap().to_ascii_uppercase();
        let kind = kind(&name, entry);
        if COMMANDS.get(name.as_str()) != Some(&kind) {
            lacking.push(format!("{name} {kind}"));
        }
    }
    assert!(lacking.is_empty(), "redis/commands.txt lacks these lines:\n{}", lacking.join("\n"));
}
