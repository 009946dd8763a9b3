use std::collections::BTreeSet;
use std::time::Duration;

use ordeal_core::{Condition, FaultStep, FirstUse, Plan, Trigger};
use serde_json::json;

use super::table::STAGES;
use crate::{RunRequest, resolve};

const NODE: &str = "program = 'true'\nport = 8080\n";
const BASIC: &str = "partition, kill, pause";

/// The workload and the manifest of three replicas that only converge.
fn replicas() -> (&'static str, String) {
    let more = "[promise]\nreads = 'eventual'\n[actions.compact]\nrun = ['true']\n";
    ("register", format!("nodes = 3\n{NODE}{more}"))
}

fn with_primary() -> (&'static str, String) {
    ("register", format!("nodes = 3\nprimary = ['true']\n{NODE}"))
}

/// So many servers in front of a database, which is the last node.
fn servers(count: usize) -> (&'static str, String) {
    let api = format!("[roles.api]\ncount = {count}\nclients = true\nafter = ['db']\n{NODE}");
    ("register", format!("{api}[roles.db]\n{NODE}"))
}

fn systems() -> Vec<(&'static str, String)> {
    let use_case = |name| (name, format!("nodes = 5\nprimary = ['true']\n{NODE}"));
    vec![replicas(), with_primary(), servers(2), use_case("patients"), use_case("stocks")]
}

/// The plan for a system, with further lines in its manifest.
fn try_plan(
    (workload, manifest): &(&str, String),
    lines: &str,
    change: impl FnOnce(&mut RunRequest),
) -> Result<Plan, String> {
    let dir = tempfile::tempdir().unwrap();
    let text = format!("name = 'mine'\nworkload = '{workload}'\n{lines}\n{manifest}");
    std::fs::write(dir.path().join("target.toml"), text).unwrap();
    let target = Some(dir.path().display().to_string());
    let mut request = RunRequest { target, seed: Some(1), ..RunRequest::default() };
    change(&mut request);
    let plan = resolve(&request).map_err(|error| error.to_string())?.plan;
    assert!(plan.faults.is_sorted_by_key(|step| step.at_ms), "{plan:?}");
    assert!(plan.faults.iter().all(|step| step.end_ms() <= plan.duration_ms), "{plan:?}");
    assert_eq!(ordeal_nemesis::once_at_a_time(&plan.faults), Ok(()));
    Ok(Plan { target: "mine".to_owned(), ..plan })
}

fn plan(system: &(&str, String), lines: &str, change: impl FnOnce(&mut RunRequest)) -> Plan {
    try_plan(system, lines, change).unwrap()
}

fn faults(list: &str) -> impl FnOnce(&mut RunRequest) {
    move |request| request.faults = Some(list.to_owned())
}

fn only(stages: &str) -> impl FnOnce(&mut RunRequest) {
    move |request| request.stages = Some(stages.split(',').map(str::to_owned).collect())
}

fn stages(plan: &Plan) -> Vec<String> {
    plan.stages.clone().unwrap().planned
}

fn remedy(plan: &Plan, stage: &str) -> Option<String> {
    plan.stages.clone()?.left_out.into_iter().find(|it| it.stage == stage).map(|it| it.remedy)
}

fn steps<'a>(plan: &'a Plan, stage: &str) -> Vec<&'a FaultStep> {
    plan.faults.iter().filter(|step| step.marks.stage.as_deref() == Some(stage)).collect()
}

fn kinds<'a>(plan: &'a Plan, stage: &str) -> Vec<&'a str> {
    steps(plan, stage).into_iter().map(|step| &*step.fault).collect()
}

#[test]
fn each_stage_has_its_own_name_and_priority() {
    assert_eq!(BTreeSet::from_iter(STAGES.iter().map(|(stage, _)| stage.name)).len(), STAGES.len());
    assert_eq!(BTreeSet::from_iter(STAGES.iter().map(|(_, priority)| priority)).len(), STAGES.len());
}

#[test]
fn each_system_gets_its_stages_and_each_step_names_one() {
    let expected = [
        "burst random partial-partition long-partition",
        "burst failover random stale-leader double-failover split partial-partition standbys",
        "burst failover random stale-leader dependency-faults outage hang split store-restart",
        "burst availability failover random stale-leader double-failover split partial-partition standbys",
        "burst failover random stale-leader double-failover dependency-faults split partial-partition standbys",
    ];
    for (system, expected) in systems().iter().zip(expected) {
        let plan = plan(system, "", |_| {});
        let mut names = stages(&plan);
        assert!(plan.faults.iter().all(|step| names.contains(&step.marks.stage.clone().unwrap())));
        // Not every machine has their faults.
        names.retain(|name| !["power-loss", "jitter", "slow-calls", "broken-connections"].contains(&&**name));
        assert_eq!(names.join(" "), expected);
    }
}

#[test]
fn a_longer_budget_loses_no_stage() {
    for (seed, system) in (1..).zip(systems()) {
        for list in [None, Some(BASIC), Some("pause"), Some("all")] {
            let planned = |seconds: Option<u64>| {
                plan(&system, "", |request| {
                    request.seed = Some(seed);
                    request.faults = list.map(str::to_owned);
                    request.duration = seconds.map(Duration::from_secs);
                })
            };
            let all = stages(&planned(None));
            let mut before = Vec::new();
            for seconds in [3, 9, 10, 14, 19, 25, 33, 42, 50, 60, 75, 100, 180, 240] {
                let plan = planned(Some(seconds));
                let now = stages(&plan);
                assert!(
                    before.iter().all(|stage| now.contains(stage)),
                    "{list:?}, {seconds} s: {before:?}, {now:?}"
                );
                assert!(
                    all.iter().all(|stage| now.contains(stage) || remedy(&plan, stage).is_some()),
                    "{plan:?}"
                );
                assert_eq!((plan.duration_ms, plan.load_limit_ms()), (seconds * 1_000, seconds * 1_000));
                assert!(
                    plan.fault_kinds.iter().all(|kind| plan.faults.iter().any(|step| step.fault == *kind)),
                    "{plan:?}"
                );
                before = now;
            }
            assert_eq!(before, all);
        }
    }
}

#[test]
fn a_generous_budget_leaves_the_last_stage_time_to_be_late() {
    let margin_ms = |system, seconds| {
        let plan = plan(&system, "", |request| {
            request.only_stages = Some(vec!["random".to_owned(), "long-partition".to_owned()]);
            request.duration = Some(Duration::from_secs(seconds));
        });
        plan.duration_ms - plan.faults.iter().map(FaultStep::end_ms).max().unwrap()
    };
    assert!((5_000..10_000).contains(&margin_ms(replicas(), 60)));
    assert_eq!(margin_ms(replicas(), 180), 16_000);
    assert!(margin_ms(("register", format!("nodes = 1\n{NODE}")), 180) < 5_000, "it has only random faults");
}

#[test]
fn the_time_that_a_remedy_names_brings_all_stages_back() {
    for system in systems() {
        let within =
            |seconds| plan(&system, "", |request| request.duration = Some(Duration::from_secs(seconds)));
        let short = within(12);
        let all = stages(&plan(&system, "", |_| {}));
        let why = remedy(&short, all.last().unwrap()).unwrap();
        let needed: u64 = why.split_once("`--for ").unwrap().1.trim_end_matches("s`").parse().unwrap();
        assert_eq!(stages(&within(needed)), all);
        assert_eq!(remedy(&short, "random").is_some(), system.0 == "stocks", "its timetable does not fit");
        assert_ne!(stages(&within(needed - 1)), all);
    }
}

#[test]
fn a_flag_and_its_key_in_the_manifest_give_the_same_plan() {
    let lists =
        [None, Some(BASIC), Some("all"), Some("kill(minority), link"), Some("kill; kill at 1s for 1s")];
    for system in systems() {
        for (list, seconds) in
            lists.into_iter().flat_map(|list| [None, Some(8), Some(20), Some(90)].map(|it| (list, it)))
        {
            let by_flags = plan(&system, "", |request| {
                request.faults = list.map(str::to_owned);
                request.duration = seconds.map(Duration::from_secs);
            });
            let keys = [
                list.map(|list| format!("faults = '{list}'")),
                seconds.map(|s| format!("duration = '{s}s'")),
            ];
            let lines = Vec::from_iter(keys.into_iter().flatten()).join("\n");
            assert_eq!(plan(&system, &lines, |_| {}), by_flags, "{lines}");
        }
    }
}

#[test]
fn no_default_step_exceeds_what_the_system_survives() {
    fn nodes_at_most(step: &FaultStep, most: usize) -> bool {
        let nodes = &step.args["nodes"];
        let is_single = step.marks.pick.is_some() || nodes == "last-acknowledged" || nodes == "that-node";
        nodes.as_array().map_or(is_single, |nodes| nodes.len() <= most)
    }
    type IsSurvived = fn(&FaultStep, usize) -> bool;
    let claims: [(&str, IsSurvived); 7] = [
        ("pause", |step, _| step.fault == "pause"),
        ("all, -kill", |step, _| step.fault != "kill" && step.fault != "action"),
        ("kill(n1)", |step, _| step.fault == "kill" && step.args["nodes"] == json!([0])),
        ("kill(SIGTERM)", |step, _| step.fault == "kill" && step.args["signal"] == "SIGTERM"),
        ("kill(at-once)", |step, _| step.fault == "kill" && step.args["restart"] == "at-once"),
        ("pause(one), partition", |step, _| {
            step.fault == "partition" || step.fault == "pause" && nodes_at_most(step, 1)
        }),
        ("kill(minority)", |step, nodes| step.fault == "kill" && nodes_at_most(step, (nodes - 1) / 2)),
    ];
    for system in systems() {
        for (claim, is_survived) in claims {
            for (seed, seconds) in [(1, None), (2, None), (3, Some(5)), (4, Some(30)), (5, Some(150))] {
                let plan = plan(&system, &format!("survives = '{claim}'"), |request| {
                    request.seed = Some(seed);
                    request.duration = seconds.map(Duration::from_secs);
                });
                assert!(!plan.faults.is_empty(), "{claim}: {plan:?}");
                for step in &plan.faults {
                    assert!(is_survived(step, plan.nodes), "{claim}: {step:?}");
                }
                assert_eq!(plan.settings.unclaimed, None, "{claim}");
            }
        }
    }
}

#[test]
fn named_faults_may_exceed_what_the_system_survives() {
    let named = plan(&servers(2), "survives = 'pause'", faults("kill"));
    assert_eq!(kinds(&named, "outage"), ["kill"]);
    assert_eq!(named.settings.unclaimed.unwrap(), ["kill"]);
    let default = plan(&replicas(), "survives = 'kill'", |_| {});
    assert!(remedy(&default, "long-partition").unwrap().contains(r#"partition"` into the manifest"#));
    assert!(default.faults_skipped["pause"].contains("`survives`"));
}

#[test]
fn a_list_limits_the_stages_to_its_faults_and_a_script_has_none() {
    assert_eq!(kinds(&plan(&with_primary(), "", faults(BASIC)), "failover"), ["partition", "pause", "kill"]);
    let limited = plan(&with_primary(), "", faults("kill, pause(n2)"));
    assert_eq!(kinds(&limited, "failover"), ["kill"]);
    assert_eq!(
        remedy(&limited, "failover").unwrap(),
        "list `partition, pause` in `--faults`, without arguments"
    );
    assert_eq!(stages(&plan(&with_primary(), "", faults("pause(primary)"))), ["burst", "failover", "random"]);

    let script = plan(&with_primary(), "", faults("kill; pause(n2) at 5s for 1s"));
    assert!(stages(&script).is_empty() && remedy(&script, "failover").is_some());
    assert!(script.faults.iter().all(|step| step.marks.stage.is_none()) && !script.is_paced());
    assert_eq!(script.faults.iter().find(|step| step.fault == "pause").unwrap().at_ms, 5_000);
}

#[test]
fn only_the_selected_stages_run() {
    let outage = plan(&servers(2), "", only("outage"));
    assert_eq!(
        (stages(&outage), outage.faults.len(), outage.duration_ms),
        (vec!["outage".to_owned()], 1, 21_000)
    );
    assert_eq!(outage.fault_kinds, ["kill"]);
    assert_eq!(outage.settings.burst_clients, None);
    assert_eq!(remedy(&outage, "random").unwrap(), "leave out `--stages`");
    for (lines, selected, expected) in [
        ("", "outrage", "there is no stage `outrage`"),
        ("", "double-failover", "is not for this system"),
        ("duration = '15s'", "outage", "give `--for 18s`"),
        ("faults = 'kill(api)'", "outage", "list `kill` in `--faults`"),
        ("faults = 'none'", "random", "has no faults"),
    ] {
        let error = try_plan(&servers(2), lines, only(selected)).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn each_role_without_clients_is_away_before_those_that_it_needs() {
    let roles = format!(
        "[roles.broker]\n{NODE}[roles.worker]\nafter = ['broker']\n{NODE}[roles.api]\ncount = 2\nclients = true\n{NODE}"
    );
    let system = ("register", roles);
    let outages = |plan: &Plan| {
        let steps = steps(plan, "outage");
        assert!(steps.iter().all(|step| step.is_long() && step.marks.after == Some(Condition::Ready)));
        // The roles with clients have the first nodes.
        let node = |step: &FaultStep| {
            ["api", "api", "broker", "worker"][step.args["nodes"][0].as_u64().unwrap() as usize]
        };
        Vec::from_iter(steps.into_iter().map(|step| format!("{} {}", step.fault, node(step)))).join(", ")
    };
    for (list, expected) in [
        (BASIC, "kill worker, kill broker"),
        ("pause", "pause worker, pause broker"),
        ("kill(broker, SIGKILL)", "kill broker"),
        ("kill(at-once)", ""),
        ("kill(minority)", ""),
        ("kill(broker) at 3s", ""),
    ] {
        assert_eq!(outages(&plan(&system, "", faults(list))), expected, "{list}");
    }
    assert_eq!(
        outages(&plan(&system, "survives = 'kill(worker), pause'", |_| {})),
        "kill worker, pause broker"
    );
    assert_eq!(kinds(&plan(&system, "", faults("kill(api), partition")), "outage"), ["partition"; 2]);
}

#[test]
fn the_split_cuts_off_a_minority_of_each_role_and_nothing_else_happens_meanwhile() {
    let split = |system: &(&str, String), lines| {
        let plan = plan(system, lines, |_| {});
        let [step] = steps(&plan, "split")[..] else { panic!("{plan:?}") };
        let overlaps = |other: &&FaultStep| other.at_ms < step.end_ms() && step.at_ms < other.end_ms();
        assert_eq!(plan.faults.iter().filter(overlaps).count(), 1);
        assert_eq!((&*step.fault, step.for_ms, &step.args["style"]), ("partition", 15_000, &json!(null)));
        step.clone()
    };
    let quorums = ("patients", format!("nodes = 5\n{NODE}"));
    for lines in ["", "survives = 'partition(minority)'"] {
        let step = split(&quorums, lines);
        assert_eq!(step.args["sides"].as_array().unwrap().len(), 1);
        assert_eq!(step.args["sides"][0].as_array().unwrap().len(), 2);
        assert_eq!(step.marks.until, Some(Condition::Service), "it is a trial of availability");
    }
    let five = ("register", format!("nodes = 5\nprimary = ['true']\n{NODE}"));
    assert_eq!(split(&five, "").marks.leader_among.len(), 5, "the run puts the primary among the two");
    let on_primary = split(&with_primary(), "");
    assert_eq!((&on_primary.args["shape"], on_primary.marks.until), (&json!("primary"), None));
    let roles = format!("[roles.api]\ncount = 2\nclients = true\n{NODE}[roles.db]\ncount = 3\n{NODE}");
    let side: Vec<usize> =
        serde_json::from_value(split(&("register", roles), "").args["sides"][0].take()).unwrap();
    assert!(matches!(side[..], [0..2, 2..5]), "{side:?}");
    assert!(steps(&plan(&servers(1), "", |_| {}), "split").is_empty());
}

#[test]
fn a_partial_partition_leaves_another_node_in_the_middle_each_time() {
    let plan = plan(&("patients", format!("nodes = 5\n{NODE}")), "", |_| {});
    let middle = |step: &&FaultStep| {
        let pairs: Vec<[usize; 2]> = serde_json::from_value(step.args["pairs"].clone()).unwrap();
        let cut = BTreeSet::from_iter(pairs.concat());
        assert_eq!((pairs.len(), cut.len()), (8, 4), "two nodes on each side, in both directions");
        (0..5).find(|node| !cut.contains(node))
    };
    assert_eq!(BTreeSet::from_iter(steps(&plan, "partial-partition").iter().map(middle)).len(), 2);
    assert!(steps(&self::plan(&servers(2), "", |_| {}), "partial-partition").is_empty());
    let limited =
        self::plan(&with_primary(), "", |request| request.max_outage = Some(Duration::from_secs(5)));
    for stage in ["partial-partition", "jitter"] {
        assert!(remedy(&limited, stage).unwrap().contains("`--max-outage`"));
    }
}

#[test]
fn a_partial_partition_of_servers_also_cuts_one_off_from_its_store() {
    let plan = plan(&servers(3), "", |_| {});
    for step in steps(&plan, "partial-partition") {
        let pairs: Vec<[usize; 2]> = serde_json::from_value(step.args["pairs"].clone()).unwrap();
        assert_eq!((pairs.len(), pairs.iter().filter(|pair| pair[1] == 3).count()), (4, 1), "{pairs:?}");
    }
    assert_eq!(kinds(&plan, "partial-partition").len(), 2);
}

#[test]
fn only_a_contract_or_a_written_claim_brings_the_power_loss_and_clock_faults() {
    let machine = ordeal_nemesis::machine();
    let patients = ("patients", format!("nodes = 5\n{NODE}"));
    for (system, lines, loses_power, has_clocks) in [
        (&with_primary(), "", false, false),
        (&with_primary(), "survives = 'kill, partition'", false, false),
        (&with_primary(), "survives = 'kill, disk'", true, false),
        (&with_primary(), "survives = 'all, -power-loss'", false, true),
        (&patients, "", true, true),
        (&patients, "survives = 'kill'", false, false),
    ] {
        let plan = plan(system, lines, |_| {});
        let has = |kind: &str| plan.faults.iter().any(|step| step.fault == kind);
        assert_eq!(has("power-loss"), loses_power && machine.no_fuse.is_none(), "{lines}");
        assert_eq!(has("clock-step"), has_clocks && machine.no_skew.is_none(), "{lines}");
        assert_eq!(remedy(&plan, "power-loss").is_some(), !has("power-loss"), "{lines}");
        assert_eq!(plan.settings.disk.is_some(), has("power-loss"), "{lines}");
    }
}

#[test]
fn no_restart_follows_the_broken_connections() {
    for system in systems() {
        let plan = plan(&system, "", |_| {});
        let last = &plan.faults[plan.faults.len() - 3..];
        if remedy(&plan, "broken-connections").is_none() {
            assert!(last.iter().all(|step| step.fault == "end-connections" && step.args["links"] == "all"));
        } else {
            assert!(ordeal_nemesis::machine().no_switch.is_some());
        }
    }
}

#[test]
fn a_store_restarts_after_the_last_kill_of_its_servers() {
    for seed in 0..20 {
        let plan = plan(&servers(2), "", |request| request.seed = Some(seed));
        let last = plan.faults.iter().rfind(|step| step.fault == "kill").unwrap();
        assert_eq!((&last.args["nodes"], last.for_ms), (&json!([2]), 1_000));
    }
}

#[test]
fn replicas_without_a_primary_are_cut_off_in_turn_and_the_rest_is_named() {
    let unnamed = plan(&("register", format!("nodes = 3\n{NODE}")), "", |_| {});
    for stage in ["failover", "stale-leader", "double-failover", "split"] {
        let first = steps(&unnamed, stage)[0];
        assert_eq!(BTreeSet::from_iter(&first.marks.leader_among), BTreeSet::from([&0, &1, &2]), "{stage}");
    }
    assert_eq!(kinds(&unnamed, "failover"), ["partition", "pause"]);
    let promised = plan(&("register", format!("nodes = 3\n{NODE}")), "failover = '5s'", |_| {});
    assert_eq!((kinds(&promised, "failover").pop(), remedy(&promised, "failover")), (Some("kill"), None));
    assert_eq!(steps(&plan(&servers(2), "", |_| {}), "stale-leader")[0].marks.leader_among.len(), 2);
    let short = |system| stages(&plan(&system, "duration = '10s'", |_| {}));
    assert_eq!(short(("register", format!("nodes = 3\n{NODE}"))), ["burst", "random"]);
    assert_eq!(short(with_primary()), ["burst", "failover", "random"]);
    for stage in ["failover", "standbys"] {
        assert!(remedy(&unnamed, stage).unwrap().contains("`primary = ["), "{stage}");
    }
    let by_health = plan(&("claims", format!("nodes = 3\n{NODE}")), "", |_| {});
    assert_eq!(kinds(&by_health, "failover"), ["partition", "pause", "kill"]);
    assert_eq!((remedy(&by_health, "failover"), remedy(&by_health, "standbys")), (None, None));
    let leaderless = plan(&("patients", format!("nodes = 3\n{NODE}")), "", |_| {});
    assert_eq!((remedy(&leaderless, "failover"), remedy(&leaderless, "standbys")), (None, None));
}

#[test]
fn a_double_failover_kills_only_the_successor_if_that_is_known() {
    let kill =
        |plan: &Plan| steps(plan, "double-failover").into_iter().find(|it| it.fault == "kill").cloned();
    assert_eq!(kill(&plan(&with_primary(), "", |_| {})).unwrap().args["nodes"], "primary");
    let unnamed = ("register", format!("nodes = 3\n{NODE}"));
    assert_eq!(kill(&plan(&unnamed, "", |_| {})).unwrap().args["nodes"], json!([0, 1, 2]));
    let limited = plan(&unnamed, "survives = 'partition, kill(minority)'", |_| {});
    assert!(kill(&limited).is_none() && remedy(&limited, "double-failover").is_some());
}

#[test]
fn a_single_node_loses_the_connections_of_its_clients_only_if_they_route() {
    let alone =
        |more| plan(&("register", format!("nodes = 1\nclient = ['true']\n{more}\n{NODE}")), "", |_| {});
    assert!(remedy(&alone(""), "broken-connections").unwrap().contains("client-routes"));
    if ordeal_nemesis::machine().no_switch.is_none() {
        assert_eq!(kinds(&alone("client-routes = true"), "broken-connections"), ["end-connections"; 3]);
    }
}

#[test]
fn the_warm_up_outlasts_two_holds_of_a_job() {
    let queue = ("jobs", format!("client = ['true']\n{NODE}"));
    let promise = "promise = { redelivery-ms = 10000 }";
    assert_eq!(plan(&queue, promise, |_| {}).warmup_ms, 22_000);
    assert_eq!(plan(&queue, &format!("{promise}\nwarmup = '3s'"), |_| {}).warmup_ms, 3_000);
}

#[test]
fn network_stages_hit_the_links_of_clients_that_route() {
    let plan = plan(
        &("register", format!("nodes = 3\nclient = ['true']\nclient-routes = true\n{NODE}")),
        "",
        |_| {},
    );
    assert_eq!(steps(&plan, "split")[0].args["clients"], true);
    if ordeal_nemesis::machine().no_switch.is_none() {
        assert_eq!(kinds(&plan, "partial-partition"), ["partition", "loss"].repeat(2));
        let jitter = steps(&plan, "jitter");
        assert_eq!(
            (&jitter[0].args["links"], &jitter[1].args["clients"]),
            (&json!("everywhere"), &json!(true))
        );
        assert_eq!(steps(&plan, "broken-connections").last().unwrap().args["links"], "everywhere");
    }
}

#[test]
fn only_stores_hang() {
    let worker = format!("[roles.worker]\nafter = ['db']\n{NODE}");
    let plan = plan(&("register", servers(2).1 + &worker), "", |_| {});
    let [step] = steps(&plan, "hang")[..] else { panic!("{plan:?}") };
    assert_eq!((&*step.fault, step.for_ms, &step.args["nodes"]), ("pause", 15_000, &json!([2])));
}

#[test]
fn a_server_is_paused_between_two_calls_and_its_store_fails_while_it_starts() {
    for (count, seed) in (1..=3).flat_map(|count| (0..5).map(move |seed| (count, seed))) {
        let plan = plan(&servers(count), "", |request| request.seed = Some(seed));
        let steps = steps(&plan, "dependency-faults");
        let pause = steps.iter().find(|step| step.fault == "pause").unwrap();
        if let Some(delay) = steps.iter().find(|step| step.fault == "delay") {
            let again = self::steps(&plan, "slow-calls")[0];
            assert_eq!(delay.args["links"]["pairs"][0][0], pause.args["nodes"][0]);
            assert_eq!([&json!(delay.marks.crowded), &json!(again.marks.crowded)], [&pause.args["nodes"]; 2]);
            assert!(delay.at_ms < pause.at_ms && pause.end_ms() == delay.end_ms());
        } else {
            assert!(count == 1 || remedy(&plan, "dependency-faults").is_some());
            assert!(matches!(pause.trigger, Some(Trigger::During { .. })));
        }
        let [.., restart, failure] = &steps[..] else { panic!("{steps:?}") };
        let FirstUse { node, to, .. } = failure.marks.first_use.clone().unwrap();
        assert_eq!((&restart.args["nodes"], &failure.args["nodes"]), (&json!([node]), &json!([count])));
        assert!(node < count && to == [count]);
    }
}

#[test]
fn a_client_program_gets_the_burst_only_on_request() {
    let system = |more: &str| ("register", format!("nodes = 3\nclient = ['true']\n{NODE}{more}"));
    assert_eq!(remedy(&plan(&system(""), "", |_| {}), "burst").unwrap(), "give `--promise burst-clients=32`");
    let asking = system("[promise]\nburst-clients = 8\n");
    assert_eq!(plan(&asking, "", |_| {}).settings.burst_clients, Some(8));
    let limited = plan(&asking, "", |request| request.max_outage = Some(Duration::from_secs(5)));
    assert_eq!(limited.settings.burst_clients, None);
}

#[test]
fn a_use_case_has_faults_however_short_its_load_is() {
    for (seconds, seed) in (2..16).flat_map(|seconds| [(seconds, 1), (seconds, 2)]) {
        let request = RunRequest {
            workload: Some("claims".to_owned()),
            duration: Some(Duration::from_secs(seconds)),
            seed: Some(seed),
            ..RunRequest::default()
        };
        let plan = resolve(&request).unwrap().plan;
        assert!(plan.faults.iter().any(|step| step.fault == "kill"), "{plan:?}");
    }
}

#[test]
fn holders_of_a_renewed_lock_are_cut_off_and_their_programs_paused_for_over_a_lease() {
    let lock = |client: &str, promises: &str| {
        plan(&("lock", format!("nodes = 1\n{client}\n{NODE}[promise]\n{promises}")), "", |_| {})
    };
    let renewing = "lease-ms = 2000\nrenews = true";
    let with_programs = lock("client = ['true']", renewing);
    assert_eq!(kinds(&with_programs, "lock-holders")[7..], ["pause-clients", "cut-off-clients", "loss"]);
    assert!(steps(&with_programs, "lock-holders").iter().all(|step| step.for_ms > 2_000));
    assert!(with_programs.faults[0].at_ms > 16_000, "a lock is first held without faults");
    assert_eq!(kinds(&lock("", renewing), "lock-holders"), ["loss"]);
    assert_eq!(kinds(&lock("", "lease-ms = 2000"), "lock-holders"), ["loss"]);
    assert_eq!(kinds(&lock("", ""), "lock-holders"), [""; 0]);
    let long = lock("", "lease-ms = 30000");
    assert_eq!(remedy(&long, "lock-holders").unwrap(), "configure a lease of at most 10 s");
}

#[test]
fn an_object_gets_the_trials_of_availability_if_it_promises_that() {
    let promised = plan(&with_primary(), "", |request| request.promise = vec!["serve-ms=5000".to_owned()]);
    assert_eq!(kinds(&promised, "availability"), ["pause", "pause", "kill"]);
}

#[test]
fn a_named_group_without_a_possible_fault_is_recorded() {
    let missing = |list| plan(&with_primary(), "", faults(list)).settings.missing_groups;
    assert_eq!(missing("kill, membership").unwrap(), ["membership"]);
    assert_eq!((missing("all"), missing("kill, membership, -membership")), (None, None));
}

#[test]
fn a_stored_plan_that_is_shortened_names_the_stages_that_it_loses() {
    let mut plan = plan(&replicas(), "", only("burst,random,long-partition"));
    super::record::cut_short(&mut plan, 40_000);
    assert_eq!(stages(&plan), ["burst", "random"]);
    assert_eq!(remedy(&plan, "long-partition").unwrap(), "the load is too short; give `--for 52s`");
}
