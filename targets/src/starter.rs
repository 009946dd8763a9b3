//! The starting point for auditing a use case: its contracts, a manifest for its pattern, and its part of `postgresql-app`.

mod core_contract;

use std::path::Path;
use std::{fs, io};

use ordeal_workloads::{PATTERNS, Pattern, contract_document};

use crate::shipped;

/// Writes these files into an empty folder.
///
/// # Errors
/// If a file cannot be written.
pub fn write_use_case(pattern: &Pattern, folder: &Path) -> io::Result<()> {
    let workload = pattern.workload;
    fs::write(folder.join("pattern.toml"), pattern_manifest(pattern))?;
    let contract = contract_document(workload).ok_or(io::ErrorKind::NotFound)?;
    fs::write(folder.join("openapi.yaml"), core_contract::business_core(contract))?;
    fs::write(folder.join("openapi-with-pattern.yaml"), contract)?;
    shipped::find("postgresql-app").ok_or(io::ErrorKind::NotFound)?.write_to(folder)?;
    let module = |name: &str| folder.join(format!("{name}.py"));
    for other in PATTERNS.iter().filter(|pattern| pattern.workload != workload) {
        fs::remove_file(module(other.workload))?;
    }
    let source = fs::read_to_string(module(workload))? + &fs::read_to_string(module("flaws"))?;
    let manifest = folder.join("target.toml");
    fs::write(&manifest, narrow(&fs::read_to_string(&manifest)?, workload, &source))
}

/// A manifest for the user's own nodes, with the size and the promises of the reference, if this build has that.
fn pattern_manifest(&Pattern { name, workload, has_members, .. }: &Pattern) -> String {
    let reference = crate::find(name);
    let nodes = reference.map_or(5, |entry| entry.default_nodes);
    let joining = if has_members { "joining = 2\n" } else { "" };
    let stated = reference.map(|entry| entry.kind.stated()(nodes)).unwrap_or_default();
    let promises =
        String::from_iter(stated.iter().map(|(name, value)| format!("promise.{name} = {value}\n")));
    format!(
        r#"# Your own nodes of the pattern {name}. They follow openapi-with-pattern.yaml.
name = "my-{workload}"
workload = "{workload}"
nodes = {nodes}
{joining}# The program of a node, and its arguments. `{{peers}}` is a list such as "n1=10.0.0.1:8080,n2=10.0.0.2:8080".
program = "./node"
args = ["{{id}}", "{{ip}}:{{port}}", "{{data_dir}}", "{{peers}}"]
peer = "{{id}}={{ip}}:{{port}}"
port = 8080
ready = "/health"
{promises}"#
    )
}

/// The manifest for one workload, with only the flaws that occur in `source`.
fn narrow(manifest: &str, workload: &str, source: &str) -> String {
    let mut text =
        format!("# The business core of `{workload}`: stateless servers in front of one PostgreSQL\n");
    let mut table = "";
    for line in manifest.lines().skip(1) {
        if line.starts_with('[') {
            table = line;
        }
        // Each flaw has a line of its own.
        let flaw = line.trim().strip_suffix(',').filter(|_| table == "[options.flaw]");
        if line.starts_with("workload =") {
            text += &format!("workload = \"{workload}\"\n");
        } else if !line.starts_with("workloads =") && flaw.is_none_or(|flaw| source.contains(flaw)) {
            text += &format!("{line}\n");
        }
    }
    text
}
