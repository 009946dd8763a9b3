//! Tests the further stacks of a plain `ordeal test`.

use super::{repetitions, stack};
use crate::common::{Printed, is_in_use};

#[test]
#[ignore = "long"]
fn a_further_stack_adds_its_trials_to_the_run_and_leaves_nothing() {
    let dir = stack();
    // The own stack's first trial waits until the further stack has begun one of its own.
    dir.write(
        "suite.sh",
        r#"if [ -e "$ORDEAL_RUN/suite/2.log" ]; then
    case "$ORDEAL_RUN" in */running/*) touch shared ;; esac
    for _ in $(seq 600); do [ -e shared ] || sleep 0.1; done
fi
python3 -S tests/run.py notes && python3 -S tests/run.py notes"#,
    );
    let mut test = dir.command("test --for 2m --faults lose-response --out run sh suite.sh");
    test.env("ORDEAL_FORCED_STACKS", "2");
    Printed::of(&mut test).exits(0).prints("Tried 100 % of the calls").logs(" on stack 2, ");
    let further = repetitions(&dir).into_iter().find(|repetition| repetition["stack"] == 2).unwrap();
    assert!(!dir.json_lines(&format!("run/suite/{}.requests.jsonl", further["number"])).is_empty());
    assert!(!dir.path("run/stacks/running").exists() && !is_in_use(dir.root()));
    dir.call("check run").exits(0).prints("Tried 100 % of the calls");
}
