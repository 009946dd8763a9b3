//! Tests the campaign on simulated stacks, without processes.

mod backend;

use std::collections::BTreeSet;
use std::fs;
use std::time::Duration;

use ordeal_campaign::Shard;
use ordeal_core::suite::{Examination, Placement, Purpose};
use ordeal_core::{Plan, Verdict};
use ordeal_engine::campaign::merge::merge;
use ordeal_engine::error::{Error, Result};
use ordeal_engine::exit::{Conclusion, Exit};
use ordeal_engine::files::outcome::RunOutcome;
use ordeal_planner::RunRequest;
use ordeal_report::Style;
use serde_json::{Value, json};

use self::backend::{Ending, Invocation, Project, StackHistory, invoke, placement_in, silent};
use super::TestRequest;
use super::results::Stacks;

const NO_FAULT: &str = "None of the faults applies";

#[track_caller]
fn assert_ends(conclusion: &Result<Conclusion>, exit: Exit, words: &str) {
    let conclusion = conclusion.as_ref().unwrap();
    let text = conclusion.text(Style::default());
    assert_eq!(conclusion.exit, exit, "{text}");
    assert!(text.contains(words), "{text}");
}

#[track_caller]
fn assert_refused(conclusion: Result<Conclusion>, words: &str) {
    let error = conclusion.unwrap_err();
    assert!(error.is_usage() && error.with_causes().contains(words), "{}", error.with_causes());
}

/// The request for a part, in the directory with its number.
fn part(project: &Project, part: u32, parts: u32) -> TestRequest {
    let mut request = project.request(&part.to_string());
    request.options.shard = Some(Shard { part, parts });
    request
}

fn merge_parts(parts: &[&TestRequest]) -> Result<Conclusion> {
    let dirs: Vec<_> = parts.iter().filter_map(|part| part.options.out.as_deref()).collect();
    merge::<Stacks>(&dirs, &silent())
}

fn valid_stacks(count: u16) -> Vec<StackHistory> {
    (0..count).map(|_| StackHistory::valid()).collect()
}

fn placements(plan: &Plan) -> Vec<Placement> {
    plan.faults.iter().filter_map(|step| step.marks.placement.clone()).collect()
}

#[test]
fn stacks_get_their_shares_in_their_orders_and_not_in_their_plans() {
    let project = Project::new();
    let Invocation { conclusion, stacks } = invoke(&project.request("out"), 3, valid_stacks(3));
    assert_ends(&conclusion, Exit::Valid, "on 3 stacks");
    for (stack, number) in stacks.iter().zip(1..) {
        let share = stack.share.as_ref().unwrap();
        assert_eq!((share.part, share.parts), (number, 3));
        assert_eq!((stack.plan.seed, stack.plan.duration_ms), (6 + number, 60_000));
        assert_eq!(stack.plan.settings, stacks[0].plan.settings);
    }
}

#[test]
fn shards_with_different_numbers_of_jobs_cover_each_call_once() {
    let project = Project::new();
    let mut shares = Vec::new();
    for (number, jobs) in [(1, 2), (2, 3)] {
        let stacks = invoke(&part(&project, number, 2), jobs, valid_stacks(jobs)).stacks;
        shares.extend(stacks.into_iter().filter_map(|stack| stack.share));
    }
    for call in 0..100 {
        assert_eq!(shares.iter().filter(|share| call % share.parts == share.part - 1).count(), 1, "{call}");
    }
}

#[test]
fn a_violation_of_one_stack_decides_and_its_run_moves_to_the_top() {
    let project = Project::new();
    let histories = vec![StackHistory::valid(), StackHistory::valid().violates(), StackHistory::valid()];
    assert_ends(&invoke(&project.request("out"), 3, histories).conclusion, Exit::Violation, "no-recovery");
    assert_eq!(RunOutcome::read(&project.path("out")).unwrap().judgement.verdict, Verdict::Invalid);
    assert_eq!(
        [1, 2, 3].map(|stack| project.path(&format!("out/stacks/{stack}")).exists()),
        [true, false, true]
    );
}

#[test]
fn a_stack_without_a_verdict_aborts_the_test_when_the_others_have_ended() {
    let project = Project::new();
    let histories =
        vec![StackHistory::valid(), StackHistory::empty().ends(Ending::Killed), StackHistory::valid()];
    let Invocation { conclusion, stacks } = invoke(&project.request("out"), 3, histories);
    assert!(matches!(conclusion, Err(Error::Aborted(why)) if why.starts_with("stack 2: ")));
    assert_eq!(stacks.len(), 3);
}

#[test]
fn a_continuation_gets_the_time_that_is_left_and_knows_what_was_tried() {
    let project = Project::new();
    let mut request = project.request("out");
    let interrupted = StackHistory::with_calls(4).passes_trial(11).passes_trial(12).ends(Ending::Interrupted);
    assert_ends(&invoke(&request, 1, vec![interrupted]).conclusion, Exit::Undecided, "continues it");
    // An eviction leaves only the journal.
    fs::remove_file(project.path("out/history.jsonl")).unwrap();
    fs::remove_file(project.path("out/verdict.json")).unwrap();

    let second = invoke(&request, 1, vec![StackHistory::with_calls(4).passes_trial(13)]);
    assert_ends(&second.conclusion, Exit::Valid, "3 of 4 faults");
    assert_eq!(second.stacks[0].plan.duration_ms, 53_000);
    assert_eq!(second.stacks[0].share.as_ref().unwrap().tried, BTreeSet::from([11, 12]));
    assert_refused(invoke(&request, 1, Vec::new()).conclusion, "a longer --for");

    request.run.duration = Some(Duration::from_secs(90));
    let third = invoke(&request, 1, vec![StackHistory::with_calls(4)]);
    assert_ends(&third.conclusion, Exit::Valid, "on 3 stacks");
    assert_eq!(third.stacks[0].plan.duration_ms, 30_000);
    assert_eq!(third.stacks[0].share.as_ref().unwrap().tried, BTreeSet::from([11, 12, 13]));
}

#[test]
fn the_only_part_does_not_pass_without_a_fault() {
    let project = Project::new();
    let only = part(&project, 1, 1);
    assert_ends(&invoke(&only, 1, vec![StackHistory::with_calls(0)]).conclusion, Exit::Undecided, NO_FAULT);
    assert_ends(&merge_parts(&[&only]), Exit::Undecided, NO_FAULT);
}

#[test]
fn one_part_of_several_may_have_no_fault_but_not_all() {
    for (other, exit, words) in [
        (StackHistory::with_calls(0), Exit::Undecided, NO_FAULT),
        (StackHistory::valid(), Exit::Valid, "Found no violation"),
    ] {
        let project = Project::new();
        let parts = [part(&project, 1, 2), part(&project, 2, 2)];
        let first = invoke(&parts[0], 1, vec![StackHistory::with_calls(0)]);
        assert_ends(&first.conclusion, Exit::Valid, "No fault falls to this share");
        assert_ends(&merge_parts(&[&parts[0]]), Exit::Undecided, "1 of 2 parts are missing");
        invoke(&parts[1], 1, vec![other]).conclusion.unwrap();
        assert_ends(&merge_parts(&[&parts[0], &parts[1]]), exit, words);
    }
}

#[test]
fn a_stack_that_was_interrupted_at_its_start_has_tried_no_fault() {
    let project = Project::new();
    let request = project.request("out");
    invoke(&request, 1, vec![StackHistory::empty().ends(Ending::Interrupted)]).conclusion.unwrap();
    assert_ends(
        &invoke(&request, 1, vec![StackHistory::with_calls(0)]).conclusion,
        Exit::Undecided,
        NO_FAULT,
    );
}

#[test]
fn a_setting_that_changes_what_a_run_means_is_neither_continued_nor_merged() {
    type Change = fn(&mut RunRequest);
    let changes: [(&str, Change); 3] = [
        ("ready_timeout_ms (`60000` and `90000`)", |run| run.ready_timeout = Some(Duration::from_secs(90))),
        ("max_outage_ms (`null` and `5000`)", |run| run.max_outage = Some(Duration::from_secs(5))),
        ("settings", |run| run.availability = Some("total".to_owned())),
    ];
    for (difference, change) in changes {
        let project = Project::new();
        let mut parts = [part(&project, 1, 2), part(&project, 2, 2)];
        change(&mut parts[1].run);
        for part in &parts {
            invoke(part, 1, valid_stacks(1)).conclusion.unwrap();
        }
        assert_refused(merge_parts(&[&parts[0], &parts[1]]), difference);
        change(&mut parts[0].run);
        assert_refused(invoke(&parts[0], 1, Vec::new()).conclusion, difference);
    }
}

#[test]
fn parts_may_differ_in_their_time_seed_jobs_and_folders() {
    let projects = [Project::new(), Project::new()];
    let mut parts = [part(&projects[0], 1, 2), part(&projects[1], 2, 2)];
    for (part, project) in parts.iter_mut().zip(&projects) {
        part.run.options.push(format!("data={}", project.path("data").display()));
    }
    parts[1].run.duration = Some(Duration::from_secs(5));
    parts[1].run.seed = None;
    invoke(&parts[0], 1, valid_stacks(1)).conclusion.unwrap();
    invoke(&parts[1], 2, valid_stacks(2)).conclusion.unwrap();
    assert_ends(&merge_parts(&[&parts[0], &parts[1]]), Exit::Valid, "on 3 stacks");
}

#[test]
fn a_part_of_an_earlier_release_is_merged_but_not_continued() {
    let project = Project::new();
    let parts = [part(&project, 1, 2), part(&project, 2, 2)];
    for part in &parts {
        invoke(part, 1, valid_stacks(1)).conclusion.unwrap();
    }
    let file = project.path("1/stacks/tested.json");
    let mut tested: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    tested["settings"] = json!({});
    tested.as_object_mut().unwrap().remove("release");
    fs::write(&file, tested.to_string()).unwrap();
    assert_ends(&merge_parts(&[&parts[0], &parts[1]]), Exit::Valid, "on 2 stacks");
    let error = invoke(&parts[0], 1, valid_stacks(1)).conclusion.err().unwrap();
    assert!(error.is_usage() && error.to_string().contains("another release"), "{error}");
}

#[test]
fn a_continuation_first_repeats_the_faults_of_exactly_the_failures_that_are_due() {
    let begun = || StackHistory::with_calls(9);
    for (history, ending, due) in [
        // The examination was put off.
        (begun().fails().passes_trial(1), Ending::Interrupted, &[3][..]),
        (begun().fails().examined(Examination::NotRecurring).fails(), Ending::Interrupted, &[4]),
        // The stack has not recovered yet.
        (begun().passes_trial(1).passes_trial(2).repeats(Purpose::Healed, 1), Ending::Interrupted, &[4]),
        (begun().violates().passes_trial(1), Ending::Killed, &[3]),
        (begun().violates().passes_trial(1), Ending::Interrupted, &[]),
    ] {
        let project = Project::new();
        let request = project.request("out");
        invoke(&request, 1, vec![history.ends(ending)]).conclusion.unwrap();
        let stacks = invoke(&request, 1, valid_stacks(2)).stacks;
        let expected: Vec<_> = due.iter().copied().map(placement_in).collect();
        assert_eq!(placements(&stacks[0].plan), expected);
        assert_eq!(stacks.len(), if due.is_empty() { 1 } else { 2 });
    }
}

#[test]
fn an_unexamined_failure_outlasts_an_eviction_and_further_interruptions() {
    let project = Project::new();
    let request = project.request("out");
    let first = invoke(&request, 1, vec![StackHistory::valid().fails().ends(Ending::Killed)]);
    assert_ends(&first.conclusion, Exit::Undecided, "not examined yet");
    fs::remove_dir_all(project.path("out/stacks/1")).unwrap();

    let second = invoke(&request, 1, vec![StackHistory::empty().ends(Ending::Interrupted)]);
    assert_ends(&second.conclusion, Exit::Undecided, "not examined yet");
    // The other stack is complete, but that is not enough.
    let histories = vec![StackHistory::empty().ends(Ending::Killed), StackHistory::valid()];
    invoke(&request, 2, histories).conclusion.unwrap();
    assert_ends(&merge_parts(&[&request]), Exit::Undecided, "is unfinished");

    let last = invoke(&request, 1, vec![StackHistory::with_calls(0).violates(), StackHistory::valid()]);
    // The fault before the failure may have broken the stack.
    assert_eq!(placements(&last.stacks[0].plan), [3, 4].map(placement_in));
    assert_ends(&last.conclusion, Exit::Violation, "no-recovery");
}

#[test]
fn a_rule_does_not_hold_beside_a_failure_on_another_stack() {
    for (other, is_held) in [
        (StackHistory::valid(), true),
        (StackHistory::valid().violates(), false),
        (StackHistory::valid().fails().examined(Examination::Unproven), false),
    ] {
        let project = Project::new();
        let tested = invoke(&project.request("out"), 2, vec![StackHistory::valid(), other]);
        let text = tested.conclusion.unwrap().text(Style::default());
        assert_eq!(text.contains("✓ A fault may cause errors"), is_held, "{text}");
    }
}

#[test]
fn a_test_passes_once_its_failure_is_dismissed() {
    let project = Project::new();
    let request = project.request("out");
    invoke(&request, 1, vec![StackHistory::valid().fails().ends(Ending::Interrupted)]).conclusion.unwrap();
    let reexamination = StackHistory::with_calls(0).fails().examined(Examination::NotRecurring);
    let second = invoke(&request, 1, vec![reexamination, StackHistory::valid()]);
    assert_ends(&second.conclusion, Exit::Valid, "Found no violation");
    assert_refused(invoke(&request, 1, Vec::new()).conclusion, "its test has ended");
}

#[test]
fn a_known_violation_changes_the_exit_code_and_not_what_is_tried() {
    let tested = |known: &[&str]| {
        let project = Project::new();
        let mut request = project.request("out");
        request.options.known = known.iter().map(|cause| cause.parse().unwrap()).collect();
        let Invocation { conclusion, stacks } = invoke(&request, 1, vec![StackHistory::valid().violates()]);
        let [stack] = &stacks[..] else { panic!("{} stacks have run", stacks.len()) };
        let share = stack.share.as_ref().unwrap();
        assert_eq!((share.part, share.parts, stack.plan.seed, stack.plan.duration_ms), (1, 1, 7, 60_000));
        conclusion.unwrap().exit
    };
    assert_eq!([tested(&[]), tested(&["no-recovery"])], [Exit::Violation, Exit::Valid]);
}
