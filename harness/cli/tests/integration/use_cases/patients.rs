//! Tests `patients` on services other than the reference nodes.

use crate::applications::need_postgresql_and;
use crate::custom::System;

#[test]
#[ignore = "long"]
fn records_need_no_versions_and_may_ignore_request_ids_if_they_say_so() {
    need_postgresql_and("psycopg2");
    let system = System::of(&[]);
    let run = "run patients --target postgresql-app -o flaw=retry --keys 2 --faults none --for 4s";
    system.expect(&format!("{run} --out stated --promise idempotency-keys=false"), 0, &["pattern=false"]);
    system.expect(&format!("{run} --out unstated"), 1, &["wrong-field"]);
}
