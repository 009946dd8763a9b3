//! `ordeal doctor`: checks what this machine supports, and explains how to get what is missing.

use std::fmt::Write;
use std::process::Command;
use std::time::Duration;

use ordeal_executor::{Exit, speed};
use ordeal_images::Cache;
use ordeal_images::internal::check_engines;
use ordeal_nemesis::internal::{no_other_users, no_silence};
use ordeal_planner::{first_launch, this_program};
use ordeal_runner::sandbox::{self, Entered, Network, Wiring};

use crate::events::events;
use crate::exit::print;

/// The result of one check.
struct Check {
    name: &'static str,
    /// What is available; else the reason, the consequence and the fix.
    found: Result<String, String>,
}

pub(crate) fn main() -> anyhow::Result<Exit> {
    let sandbox = probe("__sandbox-probe", "user, mount, PID, IPC and network namespaces work")?;
    let speed = probe("__speed-probe", "time can run faster (`--speed`)")?;
    // Without it, no real processes can be tested.
    let exit = if sandbox.is_ok() { Exit::Valid } else { Exit::Harness };
    let mut checks = vec![Check { name: "sandbox", found: sandbox }];
    checks.extend(check_faults());
    checks.push(Check { name: "speed", found: speed });
    checks.push(Check { name: "images", found: check_images() });
    checks.extend(ordeal_targets::TARGETS.iter().filter_map(check_system));
    let mut out = String::new();
    for check in &checks {
        let (mark, text) = match &check.found {
            Ok(text) => ("yes", text),
            Err(text) => ("no ", text),
        };
        writeln!(out, "  {mark} {:<12} {text}", check.name)?;
    }
    print(&ordeal_report::plain(&out));
    Ok(exit)
}

/// Enters a sandbox, builds a small network in it and leaves. `doctor` runs this as its own process.
pub(crate) fn probe_sandbox() -> anyhow::Result<Exit> {
    match sandbox::enter()? {
        Entered::Outside(Ok(code)) => Ok(Exit::from_code(code)),
        Entered::Outside(Err(signal)) => anyhow::bail!("the sandbox was killed by {signal}"),
        Entered::Inside => {
            Network::build(2, &Wiring::Bridge)?;
            Ok(Exit::Valid)
        }
    }
}

/// Makes time faster in a sandbox, and sleeps. `doctor` runs this as its own process.
pub(crate) fn probe_speed() -> anyhow::Result<Exit> {
    let entered = match sandbox::enter()? {
        Entered::Inside => speed::enter(2, &events())?,
        outside => outside,
    };
    std::thread::sleep(Duration::from_millis(1));
    Ok(match entered {
        Entered::Inside => Exit::Valid,
        Entered::Outside(ended) => ended.map_or(Exit::Harness, Exit::from_code),
    })
}

fn check_images() -> Result<String, String> {
    let engines = Cache::open().and_then(|cache| check_engines(&cache)).map_err(|e| e.to_string())?;
    let errors: Vec<String> = engines.iter().cloned().filter_map(Result::err).collect();
    if !errors.is_empty() {
        return Err(format!(
            "an engine does not answer, so its images cannot be tested; start it and let this user reach it, or set \
             ORDEAL_ENGINE to the other engine or to `none`. {}",
            errors.join("; ")
        ));
    }
    let remedy =
        "no tool gets them by name: `apt-get install skopeo`; until then use archives of `docker save`";
    let tool = ordeal_images::installed_tools().next().ok_or(remedy)?;
    Ok(match &*engines.into_iter().flatten().collect::<Vec<_>>().join(" and ") {
        "" => format!("{tool} gets container images by name; `--build` needs docker or podman"),
        engines => format!("{tool} gets container images by name; {engines} can build them"),
    })
}

/// Runs a hidden command of this program. Returns `success`, or its error.
fn probe(command: &str, success: &str) -> anyhow::Result<Result<String, String>> {
    let probe = Command::new(this_program()?).arg(command).output()?;
    Ok(match probe.status.success() {
        true => Ok(success.to_owned()),
        false => Err(String::from_utf8_lossy(&probe.stderr).trim().to_owned()),
    })
}

/// What the faults need of the machine.
fn check_faults() -> [Check; 6] {
    let machine = ordeal_nemesis::machine();
    let fallback =
        "not installed: partitions can drop packets, but not reject them; `apt-get install iptables`";
    let iptables = machine.iptables_restore.map(|path| format!("{} makes partitions", path.display()));
    let check = |name, lack: Option<String>, ability: &str, group: &str| {
        let missing = lack.map(|why| format!("{why}; until then `--faults all` leaves out {group} faults"));
        Check { name, found: missing.map_or_else(|| Ok(ability.to_owned()), Err) }
    };
    [
        Check { name: "iptables", found: iptables.ok_or_else(|| fallback.to_owned()) },
        check("fuse", machine.no_fuse, "disks can lose power, fail, fill up and slow down", "disk"),
        check("ptrace", machine.no_skew, "clocks can be skewed", "clock"),
        check("packets", machine.no_switch, "single links can be slow, lossy and worse", "link"),
        check("routing", no_silence().map(str::to_owned), "a machine without power is silent", "power"),
        check(
            "users",
            no_other_users(),
            "faults reach nodes that run as another user",
            "its clock and most process",
        ),
    ]
}

/// Whether a third-party system is installed. Reference targets are part of the binary.
fn check_system(entry: &ordeal_targets::Entry) -> Option<Check> {
    if entry.node_command().is_some() {
        return None;
    }
    let config = ordeal_targets::Config {
        bug: None,
        options: std::collections::BTreeMap::new(),
        nodes: entry.default_nodes,
        joining: 0,
        ordeal: this_program().ok()?,
    };
    let launch = entry.configure(&config).and_then(|target| first_launch(&*target, entry.default_nodes, 0));
    let found = match launch {
        Ok(None) => return None,
        Ok(Some(launch)) => Ok(launch.program.display().to_string()),
        Err(e) => Err(format!("{e}; until then it cannot be tested")),
    };
    Some(Check { name: entry.name, found })
}
