//! Tests the way to a use case, and the plans that it gets for targets unlike its reference.

use ordeal_workloads::PATTERNS;
use serde_json::Value;

use crate::applications::need_postgresql_and;
use crate::common::{Folder, call, need_sandbox};

#[test]
fn a_pattern_leads_to_its_workload() {
    need_sandbox();
    for pattern in PATTERNS {
        let plan = call(&format!("run {} --dry-run", pattern.name)).exits(0).json();
        assert_eq!([&plan["target"], &plan["workload"]], [pattern.name, pattern.workload]);
    }
    call("run write-thru-cache").exits(2).logs("`write-through-cache`");
    call("new target mine --from claim").exits(2).logs("`claims`");
}

#[test]
fn a_new_target_has_one_use_case_and_its_contract() {
    need_sandbox();
    need_postgresql_and("psycopg2");
    let folder = Folder::new();
    for pattern in PATTERNS {
        let name = pattern.workload;
        folder.call(&format!("new target {name} --from {}", pattern.name)).exits(0);
        let core = folder.read(&format!("{name}/openapi.yaml"));
        assert!(core.contains(&format!("title: {name}")) && !core.contains("x-pattern"), "{core}");
        assert!(folder.read(&format!("{name}/openapi-with-pattern.yaml")).contains("x-pattern"));
        for other in PATTERNS {
            assert_eq!(
                folder.path(&format!("{name}/{}.py", other.workload)).exists(),
                other.workload == name
            );
        }
        let run = format!("run --target ./{name} --dry-run");
        assert_eq!(folder.call(&run).exits(0).json()["workload"], name);
        folder.call(&format!("{run} -o flaw=wrong-claim")).exits(if name == "claims" { 0 } else { 2 });
    }
}

#[test]
fn the_manifest_for_a_pattern_gets_every_stage_and_fault_of_the_reference() {
    need_sandbox();
    let folder = Folder::new();
    for pattern in PATTERNS {
        let name = pattern.workload;
        folder.call(&format!("new target {name} --from {name}")).exits(0);
        folder.replace(&format!("{name}/pattern.toml"), "./node", "true");
        let plan =
            |target: &str| folder.call(&format!("run --target {target} --seed 1 --dry-run")).exits(0).json();
        let own = plan(&format!("{name}/pattern.toml"));
        let reference = plan(pattern.name);
        for stage in reference["stages"]["planned"].as_array().unwrap() {
            assert!(own["stages"]["planned"].as_array().unwrap().contains(stage), "{name} lacks {stage}");
        }
        for kind in reference["fault_kinds"].as_array().unwrap() {
            assert!(own["fault_kinds"].as_array().unwrap().contains(kind), "{name} lacks {kind}");
        }
        let contract = folder.read(&format!("{name}/openapi-with-pattern.yaml"));
        assert_eq!(pattern.is_durable, contract.contains("durabl") || contract.contains("'s disk"), "{name}");
        assert_eq!(pattern.has_members, contract.contains("/leaving:"), "{name}");
        assert_eq!(pattern.has_leader, contract.contains("considers itself the leader"), "{name}");
    }
}

#[test]
fn default_faults_fit_a_target_without_primary_roles_or_new_members() {
    need_sandbox();
    let folder = Folder::new();
    for pattern in PATTERNS {
        let workload = pattern.workload;
        folder.write(
            "target.toml",
            format!("name = 'plain'\nworkload = '{workload}'\nprogram = 'true'\nport = 8080"),
        );
        for more in ["--nodes 1 --promise pattern=false", "--nodes 2 --for 8s", "--nodes 4"] {
            let plan = folder.call(&format!("run --target . --dry-run --seed 1 {more}")).exits(0).json();
            assert!(steps(&plan).iter().any(|step| step["fault"] == "kill"), "{workload} {more}");
        }
    }
}

#[test]
fn a_failover_is_only_awaited_if_another_node_can_be_primary() {
    need_sandbox();
    let folder = Folder::new();
    let awaits_failover = |target: &str| {
        let plan = folder.call(&format!("run scores {target} --faults kill --dry-run")).exits(0).json();
        steps(&plan).iter().any(|step| step["args"]["until"] == "new-primary")
    };
    assert!(!awaits_failover(""));
    for databases in [1, 2] {
        let manifest = format!(
            "name = 'cached'\nworkload = 'scores'\nprogram = 'true'\nport = 8080\n\
             roles.api = {{ count = 3, clients = true }}\nroles.db = {{ count = {databases}, primary = ['true'] }}"
        );
        folder.write("target.toml", manifest);
        assert_eq!(awaits_failover("--target ."), databases > 1);
    }
}

fn steps(plan: &Value) -> &[Value] {
    plan["faults"].as_array().unwrap()
}
