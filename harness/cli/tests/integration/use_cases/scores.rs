//! Tests `scores` on services other than the reference nodes.

use crate::applications::need_postgresql_and;
use crate::common::{Folder, call};

#[test]
#[ignore = "long"]
fn the_core_is_valid_on_one_database_unless_each_server_has_a_cache() {
    need_postgresql_and("psycopg2");
    let run = "run scores --target postgresql-app --faults none --for 1s --keys 2";
    Folder::new().call(run).exits(0).says("pattern=false");
    Folder::new().call(&format!("{run} -o flaw=score-cache")).exits(1);
}

#[test]
fn default_faults_outlast_the_lease() {
    for lease_ms in [300, 40_000] {
        let plan = call(&format!("run scores --dry-run -o lease-ms={lease_ms}")).exits(0).json();
        for fault in ["pause", "partition"] {
            let mut steps = plan["faults"].as_array().unwrap().iter();
            assert!(
                steps.any(|step| step["fault"] == fault && step["for_ms"].as_u64() > Some(lease_ms)),
                "{plan}"
            );
        }
    }
}
