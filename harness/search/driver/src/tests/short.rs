//! What a search does with little time.

use std::time::Duration;

use ordeal_core::{Condition, Plan};
use ordeal_engine::Exit;

use super::fixture::{Behaviour, Fixture, text};

const WITH_PRIMARY: &str = "primary = ['./node.sh']\n";

fn of_manifest(budget_s: u64, lines: &str) -> Fixture {
    let mut fixture = Fixture::new(budget_s, |_| Behaviour::Passes);
    fixture.use_manifest(lines);
    fixture
}

fn failovers(plan: &Plan) -> Vec<&str> {
    let first = plan.faults.iter().take_while(|step| step.marks.until == Some(Condition::NewPrimary));
    first.map(|step| step.fault.as_str()).collect()
}

#[test]
fn it_begins_with_the_failovers_that_the_system_survives_and_makes_them_once() {
    let mut fixture = of_manifest(1, &format!("{WITH_PRIMARY}survives = 'kill, partition, delay'"));
    fixture.search().unwrap();
    fixture.request.options.budget = Some(Duration::from_secs(20));
    fixture.search().unwrap();
    let runs = fixture.runs();
    let [first, second] = &runs[..] else { panic!("{} runs", runs.len()) };
    assert_eq!(failovers(&first.plan), ["partition", "kill"]);
    assert!(second.plan.has_scenarios());
}

#[test]
fn its_first_run_has_the_outage_of_each_role_without_clients() {
    let roles = "survives = 'kill'\n[roles.api]\nclients = true\n[roles.db]\n[roles.broker]\n";
    let fixture = of_manifest(1, roles);
    fixture.search().unwrap();
    let outages = fixture.runs()[0].plan.faults.iter().filter(|step| step.for_ms == 15_000).count();
    assert_eq!(outages, 2);
}

#[test]
fn without_most_kinds_of_fault_it_is_undecided() {
    let fixture = of_manifest(1, WITH_PRIMARY);
    let searched = fixture.search().unwrap();
    assert_eq!(failovers(&fixture.runs()[0].plan), ["partition", "pause", "kill"]);
    assert_eq!(searched.conclusion.exit, Exit::Undecided);
    assert!(text(&searched).contains("Most kinds of fault were not tested"), "{}", text(&searched));
}

#[test]
fn it_starts_no_second_run_without_time_for_a_load() {
    let mut fixture = Fixture::new(6, |_| Behaviour::Passes);
    fixture.jobs = 2;
    assert_eq!(fixture.search().unwrap().conclusion.exit, Exit::Valid);
    assert_eq!(fixture.seeds(), [1]);
}

#[test]
fn it_starts_no_second_run_whose_faults_do_not_fit() {
    let mut fixture = of_manifest(15, "");
    fixture.request.run.request.faults = Some("kill(n1) every 2s".to_owned());
    fixture.jobs = 2;
    fixture.search().unwrap();
    assert_eq!(fixture.seeds(), [1]);
}
