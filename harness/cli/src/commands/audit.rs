//! `ordeal audit`: prints the table of an audit, and writes it to the files requested.

mod place;

use ordeal_campaign::audit::{self, Row};
use ordeal_executor::Exit;
use ordeal_executor::audit::{AuditRequest, Audited, audit};
use ordeal_executor::quote::argument;
use ordeal_report::Case;

use crate::args::AuditArgs;
use crate::events::executor;
use crate::exit::print;
use crate::summaries;
use crate::terminal::eprint;

pub(crate) fn main(args: &AuditArgs) -> anyhow::Result<Exit> {
    carry_out(args).inspect_err(|error| summaries::write_error(&args.summaries, error))
}

fn carry_out(args: &AuditArgs) -> anyhow::Result<Exit> {
    args.table.as_deref().map(place::is_in).transpose()?;
    let request = AuditRequest {
        targets: args.targets.clone(),
        bugs: args.bugs.clone(),
        sound: args.sound,
        faults: args.faults.clone(),
        blind: args.blind,
        for_ms: args.duration.map(|time| time.as_millis() as u64),
        runs: args.runs,
        seed: args.seed,
        all_runs: args.all_runs,
        speed: args.speed,
        shard: args.shard,
    };
    let Audited { rows, table, dir, interrupted } =
        audit(&executor(args.jobs)?, &request, args.out.as_deref())?;
    print(&table);
    if let Some(file) = &args.table {
        place::put(file, &table)?;
    }
    summaries::write_files(
        &args.summaries,
        || ordeal_report::junit_suite("ordeal audit", None, &rows.iter().map(case).collect::<Vec<_>>()),
        || format!("## Audit\n\n{table}"),
    );
    if interrupted {
        eprint(&format!("ordeal: interrupted; continue with --out {}", argument(&dir)));
        return Ok(Exit::Undecided);
    }
    Ok(Exit::of(audit::verdict(&rows), false))
}

/// A subject as a test case of JUnit.
fn case((subject, runs): &Row) -> Case {
    Case {
        name: subject.to_string(),
        verdict: audit::success(subject, runs),
        summary: audit::outcomes(runs),
        details: runs.iter().map(|ran| ran.words() + "\n").collect(),
    }
}
