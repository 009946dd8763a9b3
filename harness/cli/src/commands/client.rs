//! `ordeal client check`: tests whether a program follows the client protocol, with or without a running system.

use std::sync::Arc;
use std::time::Duration;

use ordeal_commands::tryout::{KEY_RANGE, KEYS, Tried, Tryout};
use ordeal_core::{Client, PROXY_VARIABLES, Plan};
use ordeal_engine::run::signals;
use ordeal_engine::{Error, Exit};
use ordeal_planner::{KEYS_MAX, OP_TIMEOUT_MS, check_promise, draw_seed};
use ordeal_targets::manifest::client::{CommandClient, PROTOCOL, Program};
use ordeal_workloads::Entry;

use crate::exit::{print, print_wrapped, usage};
use crate::terminal::style;

pub(super) const PROTOCOL_BROKEN: &str =
    "The client does not follow the protocol (see harness/manual/reference/client-protocol.md).";

pub(crate) fn check(command: &[String], without: &[String]) -> anyhow::Result<Exit> {
    let objects = || ordeal_workloads::WORKLOADS.iter().filter(|entry| !entry.calls.is_empty());
    let named = objects().find(|entry| command.first().is_some_and(|first| first == entry.name));
    let command = &command[usize::from(named.is_some())..];
    if command.is_empty() {
        return usage("give the client's command after the object".to_owned());
    }
    let has_all = |entry: &&Entry| without.iter().all(|f| entry.calls.iter().any(|call| call.f == f));
    if !named.map_or_else(|| objects().any(|entry| has_all(&entry)), |entry| has_all(&entry)) {
        return usage("--without: the object has no such operation; see `ordeal list workloads`");
    }
    let program = Program::found(command, &std::env::current_dir()?).map_err(Error::Usage)?;
    let runtime = signals::runtime()?;
    let (entry, tried) = match named {
        Some(entry) => (entry, runtime.block_on(ask(entry, &program, without))?),
        None => runtime.block_on(async {
            let mut first = None;
            for entry in objects().filter(has_all) {
                let tried = ask(entry, &program, without).await?;
                if tried.exit() == Exit::Valid {
                    return anyhow::Ok((entry, tried));
                }
                first.get_or_insert((entry, tried));
            }
            first.ok_or_else(|| anyhow::anyhow!("there are no objects"))
        })?,
    };
    print(&format!("{}:\n{}", entry.name, tried.text(style())));
    let exit = tried.exit();
    let hint = match named {
        None if exit != Exit::Valid => " If the client is for another object, name that before the command.",
        _ => "",
    };
    print_wrapped(&match exit {
        Exit::Valid => "The client follows the protocol, and all operations succeeded.\n".to_owned(),
        Exit::Usage => format!("{PROTOCOL_BROKEN}{hint}\n"),
        Exit::Violation => {
            "The client follows the protocol, but its answers contradict each other.\n".to_owned()
        }
        _ => format!(
            "The client follows the protocol, but not all operations succeeded. Is the system running?{hint}\n"
        ),
    });
    // Without a running system operations fail, which is no fault of the client.
    Ok(if exit == Exit::Undecided { Exit::Valid } else { exit })
}

/// Tries the program as a client of this object.
async fn ask(entry: &'static Entry, program: &Program, without: &[String]) -> anyhow::Result<Tried> {
    let complaints = tempfile::NamedTempFile::new()?;
    let env = [
        ("ORDEAL_PROTOCOL", PROTOCOL.to_string()),
        ("ORDEAL_WORKLOAD", entry.name.to_owned()),
        ("ORDEAL_NODE", "127.0.0.1".to_owned()),
        ("ORDEAL_NODES", "127.0.0.1".to_owned()),
    ];
    // Outside the sandbox, the system may be behind a proxy.
    let proxies = PROXY_VARIABLES.into_iter().filter_map(|name| Some((name, std::env::var(name).ok()?)));
    let program = Arc::new(Program {
        env: env.into_iter().chain(proxies).map(|(name, value)| (name.to_owned(), value)).collect(),
        complaints: Some(complaints.path().to_path_buf()),
        ..program.clone()
    });
    let mut plan =
        Plan { keys: KEYS, op_timeout_ms: OP_TIMEOUT_MS, seed: 1, ..Plan::nothing(entry.name, "client") };
    if !without.is_empty() {
        plan.promise.insert("without".to_owned(), without.join(","));
    }
    // The system may still have the keys of earlier checks.
    let first_key = KEY_RANGE + (draw_seed() % KEYS_MAX) as i64;
    let connect = |_| Ok(Box::new(CommandClient::new(Arc::clone(&program), entry.calls)) as Box<dyn Client>);
    let workload = (entry.build)();
    check_promise(&*workload, &plan.promise)?;
    let tryout =
        Tryout { workload: &*workload, plan: &plan, first_key, settle: Duration::ZERO, connect: &connect };
    Ok(tryout.run().await?)
}
