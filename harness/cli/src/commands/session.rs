//! The commands inside a cluster: `inject`, `heal`, `status`, `logs`, `exec`, `invoke` and `load`.

use std::ffi::OsString;
use std::fmt::Write;

use ordeal_client::{Control, Error, ErrorCode, Injection, NodeState, Operations, Outcome};
use ordeal_core::{NodeNames, Plan};
use ordeal_engine::Exit;
use ordeal_os::program::CANNOT_START;
use ordeal_report::{plain, plain_json};
use ordeal_runner::sandbox;
use serde_json::{Value, json};

use super::logs;
use crate::args::{LoadAction, SessionCommand};
use crate::exit::{print, print_data, usage};
use crate::terminal::{eprint, warn};

/// Returns the exit code, which may be that of a command.
pub(crate) fn main(command: &SessionCommand) -> anyhow::Result<u8> {
    let control = Control::from_env();
    if let SessionCommand::Logs { run, node, lines } = command
        && (run.is_some() || control.is_err())
    {
        return Ok(logs::of_finished_run(run.as_deref(), node, *lines)? as u8);
    }
    let ran = control.and_then(|control| run(&control, command));
    ran.or_else(|error| match error {
        Error::NoCluster | Error::Refused { code: ErrorCode::Invalid | ErrorCode::Conflict, .. } => {
            usage(error.to_string())
        }
        Error::Refused { code: ErrorCode::Unavailable | ErrorCode::NotProved, message } => {
            warn(&format!("ordeal: {message}"));
            Ok(Exit::Undecided as u8)
        }
        other => Err(other.into()),
    })
}

fn run(control: &Control, command: &SessionCommand) -> Result<u8, Error> {
    let text = match command {
        SessionCommand::Inject { fault } => line("injected", &names(control)?, &control.inject(fault)?),
        SessionCommand::Heal { id, wait } => {
            let names = names(control)?;
            let healed = control.heal_by_id(*id)?;
            if healed.is_empty() {
                eprint("ordeal: there was nothing to heal");
            }
            print(&plain(&healed.iter().map(|fault| line("healed", &names, fault)).collect::<String>()));
            return if *wait { control.wait_ready().map(|()| 0) } else { Ok(0) };
        }
        SessionCommand::Status { json: true } => {
            let mut status: Value = control.call(json!({ "call": "status" }))?;
            status["primary"] = json!(primaries(control)?);
            print_data(&format!("{}\n", plain_json(&format!("{status:#}"))));
            return Ok(0);
        }
        SessionCommand::Status { json: false } => status(control)?,
        SessionCommand::Logs { node, lines, .. } => {
            logs::text(node, control.logs(node, *lines)?.into_iter().map(|log| (log.path, log.lines)))
        }
        SessionCommand::Exec { node, command } => return exec(control, node, command),
        SessionCommand::Invoke { node, f, value, key } => {
            let key = key.as_deref().map(|key| key.parse::<i64>().map_or_else(|_| json!(key), Value::from));
            let done = control.invoke(node, f, key, value.clone())?;
            let (word, exit) = match done.outcome {
                Outcome::Ok => ("ok", Exit::Valid),
                Outcome::Fail => ("fail", Exit::Violation),
                _ => ("info", Exit::Undecided),
            };
            print_data(&plain(&format!("{word} {}\n", done.error.unwrap_or_else(|| done.value.to_string()))));
            return Ok(exit as u8);
        }
        SessionCommand::Load { action: LoadAction::Start } => {
            control.start_load().map(|()| "the load is running\n".to_owned())?
        }
        SessionCommand::Load { action: LoadAction::Stop } => {
            format!("the load is stopped; {}\n", operations(control.stop_load()?))
        }
    };
    print_data(&plain(&text));
    Ok(0)
}

fn names(control: &Control) -> Result<NodeNames, Error> {
    let status: Value = control.call(json!({ "call": "status" }))?;
    let named = |node: &Value| Some((node["id"].as_str()?.to_owned(), node["name"].as_str()?.to_owned()));
    Ok(NodeNames(status["nodes"].as_array().into_iter().flatten().filter_map(named).collect()))
}

fn line(verb: &str, names: &NodeNames, fault: &Injection) -> String {
    format!("{verb} {}: {}\n", fault.id, names.in_message(&fault.description))
}

fn operations(Operations { ok, fail, info, .. }: Operations) -> String {
    format!("{ok} operations ok, {fail} failed, {info} unknown")
}

/// The primaries; none if the target cannot tell.
fn primaries(control: &Control) -> Result<Vec<String>, Error> {
    match control.primaries() {
        Err(Error::Refused { code: ErrorCode::Invalid, .. }) => Ok(Vec::new()),
        other => other,
    }
}

fn status(control: &Control) -> Result<String, Error> {
    let (primaries, status) = (primaries(control)?, control.status()?);
    let names = names(control)?;
    let has_workload = status.workload != Plan::COMMAND;
    let workload = if has_workload { format!("{} on ", status.workload) } else { String::new() };
    let mut text = format!("{workload}{}, in {}\n", status.target, status.run.display());
    let width =
        names.0.iter().filter(|(id, name)| id != name).map(|(_, name)| name.len() + 2).max().unwrap_or(0);
    // Writing to a string cannot fail.
    for node in &status.nodes {
        let state = match node.state {
            NodeState::Running if status.faults.iter().any(|fault| is_suspended(fault, &node.id)) => "paused",
            NodeState::Running => "running",
            NodeState::NotJoined => "not joined",
            _ => "down",
        };
        let name = if width > 0 { names.get(&node.id) } else { "" };
        let primary = if primaries.contains(&node.id) { ", primary" } else { "" };
        let _ = writeln!(text, "  {name:<width$}{:<5}{:<13}{state}{primary}", node.id, node.ip.to_string());
    }
    if has_workload {
        let load = if status.load { "running" } else { "stopped" };
        let _ = writeln!(text, "  load: {load}; {}", operations(status.operations));
    }
    text.extend(status.faults.iter().map(|fault| line("  fault", &names, fault)));
    Ok(if status.faults.is_empty() { text + "  no fault is injected\n" } else { text })
}

fn is_suspended(fault: &Injection, node: &str) -> bool {
    fault.effects["suspended"].as_array().is_some_and(|nodes| nodes.iter().any(|other| other == node))
}

/// Inside the sandbox, the command keeps this process's input and terminal. From outside, the cluster runs it.
fn exec(control: &Control, name: &str, command: &[OsString]) -> Result<u8, Error> {
    let status = control.status()?;
    let entered =
        status.node(name).filter(|_| status.inside).and_then(|node| Some((node.pid?, &node.data_dir)));
    if let (Some((pid, dir)), Some((program, args))) = (entered, command.split_first()) {
        return Ok(exit_code(sandbox::exec_in_node(pid, dir, program, args)));
    }
    let output = control.exec(name, &Vec::from_iter(command.iter().map(|word| word.to_string_lossy())))?;
    print_data(&output.stdout);
    let _ = std::io::Write::write_all(&mut std::io::stderr(), output.stderr.as_bytes());
    Ok(output.exit_code as u8)
}

/// `ordeal __exec INIT_PID DIR PROGRAM ARGS…`, with which a cluster runs a command on a node.
pub(crate) fn exec_for_cluster(args: &[OsString]) -> u8 {
    let [pid, dir, program, args @ ..] = args else { return Exit::Usage as u8 };
    let Some(pid) = pid.to_str().and_then(|pid| pid.parse().ok()) else { return Exit::Usage as u8 };
    exit_code(sandbox::exec_for_harness(pid, dir.as_ref(), program, args))
}

fn exit_code(ran: std::io::Result<i32>) -> u8 {
    ran.inspect_err(|error| warn(&format!("ordeal: {error}"))).map_or(CANNOT_START, |code| code as u8)
}
