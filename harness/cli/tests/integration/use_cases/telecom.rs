//! Tests `telecom` on services other than the reference nodes.

use crate::applications::need_postgresql_and;
use crate::custom::System;

#[test]
#[ignore = "long"]
fn billing_that_ignores_request_ids_is_only_valid_if_it_says_so() {
    need_postgresql_and("psycopg2");
    let system = System::of(&[]);
    let run = |more| {
        format!("run telecom --target postgresql-app -o flaw=retry --keys 4 --faults none --for 2s {more}")
    };
    system.expect(&run("--out stated --promise idempotency-keys=false"), 0, &["only the business rules"]);
    system.expect(&run("--out unstated"), 1, &["twice in `calls`"]);
}
