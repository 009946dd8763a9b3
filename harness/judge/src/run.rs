//! Judges a run directory: the workload's checkers, those for every run, the nodes' logs and whether the run reached
//! its end.

use ordeal_checkers::linearizability::Budget;
use ordeal_checkers::{Crashes, Faults, Outage, UnknownOperations};
use ordeal_core::sorting::sort_by_key;
use ordeal_core::{
    Anomaly, Checker, Finding, History, Judgement, KnownCause, Limits, NodeNames, Plan, Timeline, Topology,
    URL_TARGET, Verdict, Workload, suite,
};
use ordeal_formats::{ReadError, Reader};
use ordeal_report::{Judged, LogLine};
use ordeal_runner::RunDir;
use ordeal_workloads::{PROBES, derived_availability, find_pattern, unraced_writes};

use crate::checking::streaming;
use crate::client_exits::{self, ClientExits};
use crate::coverage::{self, note_untried};
use crate::doubts::detect::{self, Stage};
use crate::doubts::{Doubt, Unfinished};
use crate::evidence::add_evidence;
use crate::findings::{Findings, Subject};
use crate::history::{HistoryJudged, OPTIONS, add_events, cited, judge_history};
use crate::promises::why_untested;
use crate::rules::{note_rules_of_run, rules_in};
use crate::{
    assertions, availability, crash_test, end_state, failover, known, leaders, load_output, logs, maelstrom,
    obligations, panics, recovery, session, speed, stalls, wrong_failures,
};

/// A checked run.
pub struct RunJudged {
    /// What was planned.
    pub plan: Plan,
    /// The history.
    pub file: HistoryJudged,
    /// The verdict.
    pub judgement: Judgement,
    /// The lines of the nodes' logs that a report shows.
    pub logs: Vec<LogLine>,
}

impl RunJudged {
    /// What reports show.
    pub fn judged<'a>(&'a self, dir: &'a RunDir) -> Judged<'a> {
        Judged {
            dir: Some(dir.path()),
            file: None,
            plan: Some(&self.plan),
            history: &self.file.history,
            totals: Some(self.file.totals),
            judgement: &self.judgement,
            logs: &self.logs,
        }
    }
}

/// Judges a run. `reader`: its history, opened with [`OPTIONS`].
///
/// # Errors
/// When the history cannot be read.
pub fn judge_run(
    dir: &RunDir,
    plan: Plan,
    workload: &dyn Workload,
    reader: Reader,
    limits: &Limits,
) -> Result<RunJudged, ReadError> {
    let checkers = RunCheckers::of(dir, &plan, workload, &dir.topology(), limits);
    let file = judge_history(reader, &checkers.all, true)?;
    Ok(conclude(dir, plan, &checkers, file))
}

/// The verdict about a run whose history these checkers have read.
pub(crate) fn conclude(
    dir: &RunDir,
    plan: Plan,
    checkers: &RunCheckers<'_>,
    mut file: HistoryJudged,
) -> RunJudged {
    let judgement = decide(dir, checkers, &mut file, Stage::Ended);
    explain(dir, plan, checkers, file, judgement, true)
}

/// Adds what reports show to a verdict, without changing that.
pub(crate) fn explain(
    dir: &RunDir,
    plan: Plan,
    checkers: &RunCheckers<'_>,
    mut file: HistoryJudged,
    mut judgement: Judgement,
    drawn: bool,
) -> RunJudged {
    // The contract of a use case says which of its errors are definite, and so do replays.
    if find_pattern(&plan.workload).is_none() && !checkers.workload.properties(&plan).judges_by_replay {
        wrong_failures::note(dir, checkers.workload, &checkers.workload_plan, &mut judgement.findings);
    }
    add_evidence(&dir.history(), &OPTIONS, Some(&plan.workload), &mut judgement, &mut file, drawn);
    ordeal_report::note_faults(&mut judgement, &file.history);
    let mut kinds = plan.all_fault_kinds();
    // The plan lacks the faults that were requested, and that of a failed suite has only the guilty ones.
    kinds.extend(Timeline::of(&file.history.events).faults.into_iter().map(|it| it.fault));
    note_untried(&mut judgement, &ordeal_nemesis::groups_without(&kinds));
    name_nodes(dir, &plan, &mut judgement.findings);
    let mut logs = logs::shown(dir, &judgement, &file.history);
    logs.extend(load_output::explain(dir, &file.history, &mut judgement.findings).unwrap_or_default());
    note_rules_of_run(&mut judgement, &file.history, &plan);
    RunJudged { plan, file, judgement, logs }
}

/// The verdict after all doubts. The history gets the events that it cites.
pub(crate) fn decide(
    dir: &RunDir,
    checkers: &RunCheckers<'_>,
    file: &mut HistoryJudged,
    stage: Stage,
) -> Judgement {
    let plan = &checkers.plan;
    let history = &mut file.history;
    let mut findings = Vec::from_iter(checkers.subjects.iter().copied().zip(file.findings.drain(..)));
    findings.retain(|(_, finding)| !is_silent(finding));
    panics::note_causes(dir, history, &mut findings);
    findings.extend(of_files(dir, plan, history));
    findings.extend(
        leaders::finding(&history.events, plan.settings.recovery_ms).map(|it| (Subject::Recovery, it)),
    );
    let mut doubts = Vec::new();
    let has_operations = file.totals.ok + file.totals.fail + file.totals.info > 0;
    if let Some(session) = session::finding(history, has_operations) {
        findings.push((Subject::Other, session));
        doubts.extend(if has_operations { None } else { Some(Doubt::NoOperations) });
        doubts.push(Doubt::Session);
    }
    doubts.extend(detect::of_run(dir, plan, history, stage));
    doubts.extend(detect::excused(plan, history, &findings));
    doubts.extend(detect::unreadable(history, &findings));
    let rules_of = |checker: &str| rules_in(plan, checker);
    if !crash_test::is_recovery(&history.events) {
        doubts.extend(detect::no_chance(&findings, &rules_of));
    }
    for &promise in plan.settings.must_test.iter().flatten().filter(|_| stage == Stage::Ended) {
        let why = why_untested(promise, plan, findings.iter().map(|(_, finding)| finding));
        doubts.extend(why.map(|why| Doubt::UntestedPromise { promise, why }));
    }
    findings.extend(end_state::finding(history, &findings));
    let cited = cited(findings.iter().map(|(_, finding)| finding));
    add_events(&dir.history(), &OPTIONS, &cited, history, stage == Stage::Ended);
    let (yielding, others): (Vec<_>, Vec<_>) = doubts.iter().partition(|doubt| doubt.yields_to_violations());
    for doubt in others {
        apply(doubt, plan, history, &mut findings);
    }
    // A crash test lists its known violations itself.
    if !checkers.known.is_empty() && !crash_test::is_recovery(&history.events) {
        known::accept(&checkers.known, plan, history, &mut findings);
    }
    for doubt in yielding {
        apply(doubt, plan, history, &mut findings);
    }
    // Causes come before the findings that only lack their evidence.
    sort_by_key(&mut findings, |(subject, finding)| match (subject, finding.verdict) {
        (Subject::Cause, _) => 0,
        (Subject::Recovery, Verdict::Unknown) => 1,
        _ => 2,
    });
    obligations::conclude(&mut findings);
    Judgement::of(findings.into_iter().map(|(_, finding)| finding).collect())
}

fn apply(doubt: &Doubt, plan: &Plan, history: &History, findings: &mut Findings) {
    let withdrawn = doubt.apply(findings, history, &|checker| rules_in(plan, checker));
    match (doubt, findings.last_mut()) {
        (Doubt::Speed, _) => findings.push((Subject::Other, speed::finding(plan.speed(), withdrawn))),
        (Doubt::Stall(all), _) => findings.extend(stalls::finding(all).map(|it| (Subject::Other, it))),
        (
            Doubt::Unfinished(Unfinished::Stopped(anomaly)) | Doubt::Unconfirmed { anomaly },
            Some((Subject::End, added)),
        ) => {
            added.run.stopped_at = Some(anomaly.clone());
        }
        _ => {}
    }
}

fn is_silent(finding: &Finding) -> bool {
    let has_no_exits = finding.checker == client_exits::NAME && finding.run.client_exits.is_none();
    UnknownOperations::is_silent(finding) || has_no_exits && finding.verdict == Verdict::Valid
}

/// Gives the messages of checkers the names of services. What the user's own programs have said stays, like all details.
fn name_nodes(dir: &RunDir, plan: &Plan, findings: &mut [Finding]) {
    let names = NodeNames::of(&dir.topology());
    let is_users = |name: &str| name == suite::WORKLOAD || plan.checks.iter().any(|check| check.name == name);
    for finding in findings.iter_mut().filter(|finding| !is_users(&finding.checker)) {
        finding.summary = names.in_message(&finding.summary);
        finding
            .anomalies
            .iter_mut()
            .for_each(|anomaly| anomaly.message.rewrite(|part| names.in_message(part)));
    }
}

/// The default limits of checkers. If the clocks of this process are faster, they have as much real time as ever.
pub fn usual_limits() -> Limits {
    let factor = u64::from(ordeal_core::speed::factor());
    Limits { time_ms: (factor > 1).then(|| Budget::default().time_ms * factor), ..Limits::default() }
}

/// The findings so far.
pub(crate) fn findings_in(
    dir: &RunDir,
    plan: &Plan,
    workload: &dyn Workload,
    reader: Reader,
) -> Result<Vec<Finding>, ReadError> {
    let checkers = RunCheckers::of(dir, plan, workload, &dir.topology(), &usual_limits());
    let mut file = judge_history(reader, &checkers.all, false)?;
    let mut findings = decide(dir, &checkers, &mut file, Stage::InProgress).findings;
    name_nodes(dir, plan, &mut findings);
    Ok(findings)
}

/// The anomalies among them at which a load may end.
pub(crate) fn violations(mut findings: Vec<Finding>) -> Vec<Anomaly> {
    // A probe does not end the load, so that a missing check hides no flaw that only faults reveal.
    findings.retain(|finding| finding.checker != PROBES);
    let violations = findings.into_iter().filter(|finding| finding.verdict == Verdict::Invalid);
    violations.flat_map(|finding| finding.anomalies).collect()
}

/// The workload's checkers and the general ones (faults, outages, crashes, recovery, obligations).
pub(crate) struct RunCheckers<'a> {
    pub(crate) plan: Plan,
    workload: &'a dyn Workload,
    /// The plan as the workload sees it.
    workload_plan: Plan,
    pub(crate) all: Vec<Box<dyn Checker + 'a>>,
    /// The subject of each.
    subjects: Vec<Subject>,
    /// How many at the beginning are the workload's.
    pub(crate) of_answers: usize,
    /// Whether a general one may find a violation in the operations.
    pub(crate) judges_service: bool,
    /// The violations that do not fail the run.
    pub(crate) known: Vec<KnownCause>,
}

impl<'a> RunCheckers<'a> {
    pub(crate) fn of(
        dir: &RunDir,
        plan: &Plan,
        workload: &'a dyn Workload,
        topology: &Topology,
        limits: &Limits,
    ) -> Self {
        let workload_plan = topology.workload_plan(plan);
        let mut checkers: Vec<(Subject, Box<dyn Checker + 'a>)> = Vec::new();
        checkers.extend(workload.checkers(&workload_plan).into_iter().map(|it| (Subject::Answers, it as _)));
        let of_answers = checkers.len();
        checkers.extend(derived_availability(workload, &workload_plan).map(|it| (Subject::Service, it)));
        checkers.extend(availability::checker(&plan.settings).map(|it| (Subject::Service, it as _)));
        checkers.extend(maelstrom::checker(dir, plan, workload).map(|it| (Subject::Service, it)));
        let judges_service = checkers.len() > of_answers || plan.max_outage_ms.is_some();
        // Its violations are too rare to read the history again and again for them.
        checkers.extend(failover::checker(plan, workload).map(|it| (Subject::Service, it)));
        let mut kinds = plan.all_fault_kinds();
        if kinds.is_empty() {
            // Faults were asked for but none could be used: this must not count as a run without faults.
            kinds.extend(plan.faults_skipped.keys().cloned());
        }
        // A load that is a command records no client operations.
        if plan.load_command().is_none() && (!kinds.is_empty() || plan.max_outage_ms.is_some()) {
            let outage = Outage::new(plan.max_outage_ms)
                .with_op_timeout_ms(plan.op_timeout_ms)
                .ignoring_latency(plan.settings.slow_is_outage == Some(false))
                .with_reads_where(|op| !workload.is_write(op.f(), op.input()));
            checkers.push((Subject::Service, Box::new(outage)));
        }
        if !kinds.is_empty() || plan.stages.is_some() {
            checkers.push((Subject::Other, coverage::checker(plan, workload)));
        }
        // Only a plan with stages promises that its load arranges races.
        if plan.stages.is_some() && plan.load_command().is_none() {
            checkers.extend(unraced_writes(workload, &workload_plan).map(|it| (Subject::Other, it)));
        }
        let faults = Faults::new(kinds).one_suffices(plan.has_scenarios()).with_optional(extra_kinds(plan));
        checkers.push((Subject::Faults, Box::new(faults)));
        // Ordeal does not see the processes of a service that it has not started.
        if plan.target != URL_TARGET {
            checkers.push((Subject::Crashes, Box::new(Crashes)));
        }
        checkers.push((Subject::Recovery, recovery::checker(dir, plan, topology, workload)));
        checkers.push((Subject::Other, streaming(client_exits::NAME, ClientExits::default)));
        checkers.push((Subject::Obligations, obligations::checker(dir, plan, workload)));
        checkers.iter_mut().for_each(|(_, checker)| checker.limit(limits));
        let functions = workload.functions();
        if !functions.is_empty() {
            checkers.push((Subject::Other, Box::new(UnknownOperations::new(functions))));
        }
        let (subjects, all) = checkers.into_iter().unzip();
        let known = known::causes(plan, workload);
        RunCheckers {
            plan: plan.clone(),
            workload,
            workload_plan,
            all,
            subjects,
            of_answers,
            judges_service,
            known,
        }
    }
}

/// The kinds of fault that only Ordeal has added to a plan.
fn extra_kinds(plan: &Plan) -> Vec<String> {
    let is_owed =
        |kind: &String| plan.faults.iter().any(|it| it.fault == *kind && it.marks.extra != Some(true));
    let mut kinds = plan.all_fault_kinds();
    kinds.retain(|kind| !plan.fault_kinds.contains(kind) && !is_owed(kind));
    kinds
}

/// The findings about assertions, the nodes' logs and the user's own checks. They need only the harness's events.
pub(crate) fn of_files(dir: &RunDir, plan: &Plan, history: &History) -> Findings {
    let mut findings = Vec::from_iter(assertions::finding(history).map(|it| (Subject::Other, it)));
    findings.push((Subject::Logs, panics::in_logs(dir, plan, history)));
    for (check, saved) in plan.checks.iter().zip(ordeal_runner::checks::saved(plan, dir)) {
        findings.push(match &*check.name {
            Plan::LOAD if plan.is_suite() => {
                (Subject::Load, ordeal_test_decisions::verdict::finding(plan, &history.events))
            }
            Plan::LOAD => (Subject::Load, saved.tested(&load_output::SUCCEEDS, 1)),
            _ if plan.within_ms(check).is_some() => (Subject::Deadline, saved),
            _ => (Subject::Check, saved),
        });
    }
    findings
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use ordeal_core::{Key, Op, Phase};
    use serde_json::{Value, json};

    use super::*;
    use crate::COMPLETE;

    /// A run of a register with the history of a correct system, in which three clients take turns.
    fn small_run(dir: &Path) -> (RunDir, Vec<u8>) {
        let run = RunDir::create(&dir.join("run")).unwrap();
        std::fs::write(run.plan(), Plan::nothing("register", "memory").to_json()).unwrap();
        let mut history = String::new();
        let mut add = |process: Value, kind: &str, op: &Op| {
            let index = history.lines().count();
            let event = json!({
                "index": index, "time": 1_000 * index, "process": process, "type": kind, "f": op.f, "value": op.value,
                "key": op.key, "node": "n1",
            });
            history += &format!("{event}\n");
        };
        let phase = |phase: Phase| Op { f: "phase".into(), key: None, value: json!(phase.as_str()) };
        for begins in [Phase::Start, Phase::Load] {
            add(json!("nemesis"), "info", &phase(begins));
        }
        for n in 0..6_u64 {
            let key = || Key::Text("é".to_owned());
            let (write, read) = (Op::new("write", key(), json!(n)), Op::new("read", key(), Value::Null));
            add(json!(n % 3), "invoke", &write);
            add(json!(n % 3), "ok", &write);
            add(json!((n + 1) % 3), "invoke", &read);
            add(json!((n + 1) % 3), "ok", &Op { value: json!(n), ..read });
        }
        add(json!("nemesis"), "info", &phase(Phase::Stop));
        (run, history.into_bytes())
    }

    #[test]
    #[ignore = "long"]
    fn a_history_cut_at_any_byte_is_never_invalid() {
        let dir = tempfile::tempdir().unwrap();
        let (run, history) = small_run(dir.path());
        let workload = (ordeal_workloads::find("register").unwrap().build)();
        for cut in 0..=history.len() {
            std::fs::write(run.history(), &history[..cut]).unwrap();
            let plan = ordeal_core::stored::plan(&std::fs::read_to_string(run.plan()).unwrap()).unwrap();
            let reader =
                Reader::open(Box::new(std::fs::File::open(run.history()).unwrap()), &OPTIONS).unwrap();
            let judged = judge_run(&run, plan, &*workload, reader, &Limits::default()).unwrap();
            let Judgement { verdict, findings } = judged.judgement;
            assert_ne!(verdict, Verdict::Invalid, "cut at {cut}: {findings:?}");
            // The last byte is a newline, without which the last event is whole as well.
            let whole = cut + 1 >= history.len();
            assert_eq!(findings.iter().any(|finding| finding.checker == COMPLETE), !whole, "cut at {cut}");
        }
    }
}
