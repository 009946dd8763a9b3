//! `ordeal audit`: prints the table of an audit, and writes it to the files requested.

mod place;

use ordeal_campaign::audit::{self, Row};
use ordeal_core::Verdict;
use ordeal_engine::Exit;
use ordeal_engine::audit::{AuditRequest, Audited, audit};
use ordeal_report::internal::junit_with_left_out;
use ordeal_report::{Case, plain};

use crate::args::AuditArgs;
use crate::events::engine;
use crate::exit::print;
use crate::summaries;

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
    let Audited { rows, table, conclusion, interrupted } =
        audit(&engine(args.jobs)?, &request, args.out.as_deref())?;
    let text = plain(&conclusion.text);
    print(&text);
    if let Some(file) = &args.table {
        place::put(file, &table)?;
    }
    let unfinished = interrupted.then(|| Case {
        name: "the audit is finished".to_owned(),
        verdict: Verdict::Unknown,
        summary: "it was interrupted".to_owned(),
        details: String::new(),
    });
    let cases: Vec<Case> = rows.iter().map(case).chain(unfinished).collect();
    summaries::write_files(
        &args.summaries,
        || junit_with_left_out("ordeal audit", None, &cases, &conclusion.left_out),
        || format!("## Audit\n\n{text}"),
    );
    Ok(conclusion.exit)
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
