//! The starting point for auditing a use case: its contracts, and its part of `postgresql-app`.

mod core_contract;

use std::path::Path;
use std::{fs, io};

use ordeal_workloads::{PATTERNS, contract_document};

use crate::shipped;

/// Writes these files into an empty folder.
///
/// # Errors
/// If the workload is not a use case, or a file cannot be written.
pub fn write_use_case(workload: &str, folder: &Path) -> io::Result<()> {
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
