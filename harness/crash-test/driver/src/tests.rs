//! Whole crash tests on a simulated engine: without processes, FUSE or namespaces, and in simulated time.

mod program;

use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_crash_test_decisions::{CrashKind, TrialResult, TrialSymptom};
use ordeal_engine::campaign::{Options, journal};
use ordeal_engine::event::{Event, Events};
use ordeal_engine::exit::Exit;
use ordeal_engine::pool::Engine;
use ordeal_engine::pool::simulation::Simulation;
use ordeal_os::mutex::lock;
use tempfile::TempDir;

use self::program::{Flaw, Program, RECORDING_TIME};
use crate::results::status::TrialStatus;
use crate::results::{Coverage, CrashResults};
use crate::{Commands, CrashTestRequest, CrashTested, Subject, again, layout, run_campaign};

const JOBS: u16 = 2;
const AMPLE_BUDGET: Duration = Duration::from_secs(1_000);
const SPENT_BUDGET: Duration = Duration::from_secs(1);

/// One program, and the folder in which its crash test is run and continued.
struct Bench {
    program: Arc<Program>,
    folder: TempDir,
    announcements: Arc<Mutex<Vec<String>>>,
}

impl Bench {
    fn new(flaw: Flaw) -> Bench {
        let folder = tempfile::tempdir().unwrap();
        Bench { program: Arc::new(Program::new(flaw)), folder, announcements: Arc::default() }
    }

    fn run(&self, budget: Duration) -> CrashTested {
        run_campaign(&self.engine(self.simulation()), &self.request(budget), None).unwrap()
    }

    /// Interrupts the crash test this many seconds after its recording.
    fn run_until(&self, seconds: u64) -> CrashTested {
        // The half second lets the trials count that end at the full one.
        let time = RECORDING_TIME + Duration::from_secs(seconds) + Duration::from_millis(500);
        let engine = self.engine(self.simulation().interrupted_after(time));
        run_campaign(&engine, &self.request(AMPLE_BUDGET), None).unwrap()
    }

    fn simulation(&self) -> Simulation {
        Simulation::new(self.program.clone())
    }

    fn engine(&self, simulation: Simulation) -> Engine {
        let announcements = Arc::clone(&self.announcements);
        let events = Events::new(move |event| {
            if let Event::Progress { text, .. } = event {
                lock(&announcements).push(text.to_owned());
            }
        });
        Engine::simulated(simulation, JOBS, events)
    }

    fn request(&self, budget: Duration) -> CrashTestRequest {
        let commands = Commands {
            setup: None,
            load: "simulated-load".to_owned(),
            check: "simulated-check".to_owned(),
            data: Vec::new(),
            loads_again: false,
            accepts_loss: false,
            gets_signals: false,
            ends_within: None,
        };
        CrashTestRequest {
            subject: Subject::Commands(commands),
            disks: Vec::new(),
            crash: CrashKind::Power,
            crashes_recovery: true,
            io_errors: matches!(
                self.program.flaw,
                Flaw::IgnoresFailedSync
                    | Flaw::IgnoresFailedSyncOnce
                    | Flaw::FailsOnceAfterFailedSync
                    | Flaw::HangsAfterFailedSync
            ),
            deadline: None,
            scenarios: None,
            seed: 1,
            options: Options {
                out: Some(self.folder.path().into()),
                budget: Some(budget),
                ..Options::default()
            },
        }
    }

    /// The announcements of confirmed violations.
    fn reported(&self) -> Vec<String> {
        lock(&self.announcements).iter().filter(|text| text.starts_with("found, in")).cloned().collect()
    }
}

/// How many causes and groups of loads are confirmed.
fn confirmed(results: &CrashResults) -> usize {
    results.failures.len() + results.failing_calls.confirmed().count()
}

#[test]
fn a_correct_program_passes_in_all_states() {
    let tested = Bench::new(Flaw::None).run(AMPLE_BUDGET);
    assert_eq!(tested.conclusion.exit, Exit::Valid);
    assert_eq!(tested.found.coverage, Coverage::AllStates);
    assert!(tested.found.passed >= 5 && tested.found.passed == tested.found.states());
}

#[test]
fn a_rename_without_a_sync_is_confirmed_and_reported_once() {
    let bench = Bench::new(Flaw::RenamesWithoutSync);
    let tested = bench.run(AMPLE_BUDGET);
    assert_eq!(tested.conclusion.exit, Exit::Violation);
    let [failure] = &tested.found.failures[..] else { panic!("{:#?}", tested.found.failures) };
    let [reported] = &bench.reported()[..] else { panic!("{:#?}", bench.reported()) };
    assert!(reported.ends_with(
        "`rename(new, current)` survived, but not the write to `new` before it: sync the file first"
    ));
    assert!(tested.found.unexplained.is_empty());
    assert!(tested.dir.join(&failure.saved).join(layout::STATE).is_dir());
    assert_eq!(bench.program.failures() as u64, tested.found.failed + 3, "it takes three repetitions");
}

#[test]
fn a_failure_that_does_not_recur_is_undecided() {
    let bench = Bench::new(Flaw::FailsOnce);
    let tested = bench.run(AMPLE_BUDGET);
    assert_eq!(tested.conclusion.exit, Exit::Undecided);
    assert!(tested.found.has(TrialStatus::Flaky));
    assert!(bench.reported().is_empty());
}

#[test]
fn a_state_whose_tracing_runs_out_of_time_is_repeated_itself() {
    for (flaw, exit, status) in [
        (Flaw::RenamesWithoutSync, Exit::Violation, TrialStatus::Failed),
        (Flaw::FailsOnce, Exit::Undecided, TrialStatus::Flaky),
    ] {
        // Stop just after the first failure, and continue with controls that use up the overtime.
        let has_failed_once = |seconds| {
            let bench = Bench::new(flaw);
            let interrupted = bench.run_until(seconds);
            interrupted.found.has(TrialStatus::Unconfirmed).then_some((bench, interrupted))
        };
        let (bench, interrupted) = (0..20).find_map(has_failed_once).unwrap();
        assert_eq!(interrupted.conclusion.exit, Exit::Undecided);
        bench.program.slow_down();
        let continued = bench.run(SPENT_BUDGET);
        assert_eq!(continued.conclusion.exit, exit, "{flaw:?}");
        assert!(continued.found.failures.is_empty() && continued.found.has(status), "{flaw:?}");
    }
}

#[test]
fn a_hang_is_repeated_alone_and_then_reported() {
    let bench = Bench::new(Flaw::Hangs);
    let tested = bench.run(AMPLE_BUDGET);
    assert_eq!(tested.conclusion.exit, Exit::Violation);
    assert!(matches!(&tested.found.failures[..], [failure] if failure.symptom == TrialSymptom::Hang));
    let hangs: Vec<_> = bench.program.trials().into_iter().filter(|trial| trial.has_leftover).collect();
    let repetition = hangs.iter().find(|trial| trial.order.is_last_try).unwrap();
    assert!(!hangs[0].order.is_last_try && repetition.order.timeout > hangs[0].order.timeout);
    assert!(hangs.iter().filter(|trial| trial.order.is_last_try).all(|trial| trial.was_alone));
}

#[test]
fn the_deadline_of_a_search_cuts_off_a_trial() {
    let bench = Bench::new(Flaw::None);
    bench.program.slow_down();
    let engine = bench.engine(bench.simulation());
    let deadline = engine.clock().now() + RECORDING_TIME + Duration::from_secs(10);
    let request = CrashTestRequest { deadline: Some(deadline), ..bench.request(AMPLE_BUDGET) };
    let tested = run_campaign(&engine, &request, None).unwrap();
    assert_eq!((tested.conclusion.exit, tested.found.states()), (Exit::Undecided, 0));
    assert!(tested.found.notes.iter().any(|note| note.contains("cut off")), "{:?}", tested.found.notes);
}

#[test]
fn a_start_that_is_only_slow_among_others_passes() {
    let bench = Bench::new(Flaw::IsSlowAmongOthers);
    let tested = bench.run(AMPLE_BUDGET);
    assert!(bench.program.trials().iter().any(|trial| matches!(trial.result, TrialResult::Hung { .. })));
    assert_eq!(tested.conclusion.exit, Exit::Valid);
    assert_eq!(tested.found.failed, 0);
}

#[test]
fn a_check_that_cannot_fail_is_noticed() {
    let tested = Bench::new(Flaw::ChecksNothing).run(AMPLE_BUDGET);
    assert_eq!(tested.conclusion.exit, Exit::Undecided);
    assert!(tested.found.is_blind);
}

#[test]
fn a_failing_call_is_confirmed_by_its_second_failure() {
    let bench = Bench::new(Flaw::IgnoresFailedSync);
    let tested = bench.run(AMPLE_BUDGET);
    assert_eq!(tested.conclusion.exit, Exit::Violation);
    assert_eq!(bench.program.failures(), 2);
    assert!(matches!(&bench.reported()[..], [text] if text.contains("`fsync(new)` failed with EIO")));
    assert_eq!(tested.found.failing_calls.groups.len(), 1);
    assert_eq!(tested.found.failing_calls.left, 0);
}

#[test]
fn damage_that_only_one_load_leaves_is_confirmed_by_its_files() {
    let bench = Bench::new(Flaw::IgnoresFailedSyncOnce);
    let tested = bench.run(AMPLE_BUDGET);
    assert_eq!(tested.conclusion.exit, Exit::Violation);
    assert_eq!(bench.reported().len(), 1);
    let calls = &tested.found.failing_calls;
    let [group] = &calls.groups[..] else { panic!("{calls:#?}") };
    assert!(
        group.is_rare && group.saved.starts_with(layout::FAILURES) && tested.dir.join(&group.saved).is_dir()
    );
    assert_eq!([calls.failed, calls.undecided], [1, 0]);
}

#[test]
fn a_failing_call_whose_failure_does_not_recur_is_undecided() {
    let bench = Bench::new(Flaw::FailsOnceAfterFailedSync);
    let tested = bench.run(AMPLE_BUDGET);
    assert_eq!(tested.conclusion.exit, Exit::Undecided);
    assert!(tested.found.failing_calls.has(TrialStatus::Flaky));
    assert!(bench.reported().is_empty());
}

#[test]
fn a_saved_state_is_tried_again_with_another_promised_time() {
    let bench = Bench::new(Flaw::RenamesWithoutSync);
    let tested = bench.run(AMPLE_BUDGET);
    let saved = tested.dir.join(&tested.found.failures[0].saved);
    let ends_within = Some(Duration::from_secs(120));
    let conclusion = again(&bench.engine(bench.simulation()), &saved, None, ends_within).unwrap();
    assert_eq!(conclusion.exit, Exit::Violation);
    assert_eq!(bench.program.trials().last().unwrap().order.ends_within, ends_within);
}

/// Interrupts the crash test at this interval, and continues it: once with its budget, and once more with a
/// spent one if a trial had failed or hung by then. Each must end as the uninterrupted test does.
fn expect_same_end_after_interruptions(flaw: Flaw, every_seconds: usize) {
    let whole = Bench::new(flaw).run(AMPLE_BUDGET);
    let mut with_work_due = 0;
    for seconds in (0..whole.found.seconds - RECORDING_TIME.as_secs()).step_by(every_seconds) {
        let at = format!("{flaw:?}, interrupted after {seconds} s");
        let bench = Bench::new(flaw);
        let interrupted = bench.run_until(seconds);
        assert!(!interrupted.found.is_finished && interrupted.conclusion.exit != Exit::Valid, "{at}");
        if flaw != Flaw::Hangs {
            assert_eq!(
                interrupted.conclusion.exit == Exit::Violation,
                confirmed(&interrupted.found) > 0,
                "{at}"
            );
        }
        let has_failed = bench.program.failures() > 0;
        let continued = bench.run(AMPLE_BUDGET);
        assert_eq!(continued.conclusion.exit, whole.conclusion.exit, "{at}");
        assert_eq!(confirmed(&continued.found), confirmed(&whole.found), "{at}");
        assert_eq!(bench.reported().len(), confirmed(&whole.found), "{at}");
        assert_eq!(continued.found.coverage, Coverage::AllStates, "{at}");

        if has_failed && whole.conclusion.exit != Exit::Valid {
            with_work_due += 1;
            let bench = Bench::new(flaw);
            bench.run_until(seconds);
            let continued = bench.run(SPENT_BUDGET);
            assert_eq!(continued.conclusion.exit, whole.conclusion.exit, "{at}, with a spent budget");
            assert_eq!(confirmed(&continued.found), confirmed(&whole.found), "{at}, with a spent budget");
        }
    }
    let is_due_somewhere = !matches!(flaw, Flaw::None | Flaw::ChecksNothing);
    assert_eq!(with_work_due > 0, is_due_somewhere, "{flaw:?}");
}

#[test]
fn a_correct_program_passes_after_interruptions() {
    expect_same_end_after_interruptions(Flaw::None, 1);
}

#[test]
fn a_blind_check_is_noticed_after_interruptions() {
    expect_same_end_after_interruptions(Flaw::ChecksNothing, 2);
}

#[test]
fn a_failed_state_is_confirmed_after_interruptions() {
    expect_same_end_after_interruptions(Flaw::RenamesWithoutSync, 2);
}

#[test]
fn a_flaky_state_is_undecided_after_interruptions() {
    expect_same_end_after_interruptions(Flaw::FailsOnce, 1);
}

#[test]
fn a_suspected_hang_is_confirmed_after_interruptions() {
    expect_same_end_after_interruptions(Flaw::Hangs, 6);
}

#[test]
fn a_failed_load_is_confirmed_after_interruptions() {
    expect_same_end_after_interruptions(Flaw::IgnoresFailedSync, 1);
}

#[test]
fn rare_damage_is_confirmed_after_interruptions() {
    expect_same_end_after_interruptions(Flaw::IgnoresFailedSyncOnce, 2);
}

#[test]
fn a_slow_load_is_confirmed_as_a_hang_after_interruptions() {
    expect_same_end_after_interruptions(Flaw::HangsAfterFailedSync, 4);
}

#[test]
fn a_journal_with_an_impossible_crash_is_refused() {
    let bench = Bench::new(Flaw::None);
    bench.run_until(3);
    let line = r#"{"state-due":[[1,2],{"run":0,"moment":999,"disk":"ext4","loss":"unsynced"}]}"#;
    std::fs::write(bench.folder.path().join(journal::FILE), line).unwrap();
    let continued = run_campaign(&bench.engine(bench.simulation()), &bench.request(AMPLE_BUDGET), None);
    assert!(continued.is_err_and(|error| error.with_causes().contains("is damaged")));
}
