//! Tests `iot` on services other than the reference nodes.

use crate::applications::need_postgresql_and;
use crate::custom::System;

#[test]
#[ignore = "long"]
fn a_service_that_ignores_ids_is_valid_only_if_it_says_so() {
    need_postgresql_and("psycopg2");
    let system = System::of(&[]);
    let run = "run iot --target postgresql-app -o flaw=retry --keys 3 --faults none --for 4s";
    system.expect(&format!("{run} --out stated --promise idempotency-keys=false"), 0, &["pattern=false"]);
    system.expect(&format!("{run} --out unstated"), 1, &["wrong-field"]);
}
