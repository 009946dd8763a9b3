use ordeal_core::{Handling, Party};

use super::*;

const KEY: &str = "k1234567";
const LONG: Duration = Duration::from_secs(3_600);

fn send(connection: &mut Box<dyn StreamTap>, command: &str) -> Handling {
    connection.sent(Party::Caller, format!("{command}\r\n").as_bytes())
}

fn finish(gate: &Gate) -> Vec<String> {
    gate.finish()
        .calls
        .iter()
        .map(|call| format!("{:?} {}", call.by, call.statement.as_deref().unwrap_or("-")))
        .collect()
}

#[test]
fn the_first_request_is_held_at_its_call_while_the_second_passes() {
    let gate = Gate::default();
    let [mut first, mut second, mut worker] = [(); 3].map(|()| gate.connection());
    gate.listen(true);
    assert_eq!(send(&mut worker, "INCR ticks"), Handling::Pass);
    gate.listen(false);
    gate.arm(KEY.into(), None);
    assert_eq!([send(&mut worker, "INCR ticks"), send(&mut first, "GET coins:1")], [Handling::Pass; 2]);
    assert!(!gate.is_holding());
    assert_eq!(send(&mut first, "SET coins:1 5"), Handling::Hold);
    assert_eq!(send(&mut worker, "INCR ticks"), Handling::Pass);
    gate.admit_second();
    assert_eq!(send(&mut second, "DEL coins:1"), Handling::Pass);
    second.sent(Party::Callee, b":1\r\n");
    assert!(gate.is_holding() && !gate.is_waiting(LONG) && gate.is_waiting(Duration::ZERO));
    gate.release_first(false);
    assert_eq!(send(&mut second, "GET log:1"), Handling::Pass);
    assert_eq!(
        finish(&gate),
        ["First GET coins:*", "Second DEL coins:*", "First SET coins:*", "First GET log:*"]
    );
}

#[test]
fn a_call_that_the_request_has_not_waited_for_is_not_held_again() {
    let gate = Gate::default();
    let mut connection = gate.connection();
    for expected in [Handling::Hold, Handling::Pass] {
        gate.arm(KEY.into(), Some(0));
        assert_eq!(send(&mut connection, "INCR ticks"), expected);
        gate.disown();
        gate.finish();
    }
}

#[test]
fn a_call_with_the_key_belongs_to_the_request_although_a_worker_makes_such_calls() {
    let gate = Gate::default();
    let mut connection = gate.connection();
    gate.listen(true);
    send(&mut connection, "SET session:w7 1");
    gate.listen(false);
    gate.arm(KEY.into(), None);
    assert_eq!(send(&mut connection, "SET session:w7 1"), Handling::Pass);
    assert_eq!(send(&mut connection, "SET session:k1234567 1"), Handling::Hold);
}

#[test]
fn an_unknown_protocol_is_held_at_its_turns() {
    let gate = Gate::default();
    let mut connection = gate.connection();
    connection.sent(Party::Callee, b"a greeting of the server");
    gate.arm(KEY.into(), Some(1));
    assert_eq!([send(&mut connection, "one"), send(&mut connection, "turn")], [Handling::Pass; 2]);
    connection.sent(Party::Callee, b"an answer");
    assert_eq!(send(&mut connection, "another"), Handling::Hold);
    gate.release_first(false);
    assert_eq!(finish(&gate), ["First -"; 2]);
}

#[test]
fn the_answer_of_a_blocked_request_is_held_while_the_other_ends() {
    let gate = Gate::default();
    let [mut first, mut second] = [(); 2].map(|()| gate.connection());
    gate.arm(KEY.into(), None);
    assert_eq!(send(&mut first, "SET coins:1 5"), Handling::Hold);
    gate.admit_second();
    send(&mut second, "GET coins:1");
    assert!(first.stays_held() && !second.stays_held());
    std::thread::sleep(BLOCKED);
    assert!(gate.release_first(true));
    assert_eq!(second.sent(Party::Callee, b":1\r\n"), Handling::Hold);
    assert!(!first.stays_held() && second.stays_held());
    gate.release_second(false);
    assert!(!second.stays_held());
}

#[test]
fn a_write_meets_its_fault_at_the_chosen_commit() {
    use Handling::{Pass, Reset};
    for (kind, expected) in [
        (CommitFault::Fail, [Pass, Pass, Reset, Pass, Pass, Pass]),
        (CommitFault::LoseResponse, [Pass, Pass, Pass, Reset, Pass, Pass]),
        (CommitFault::Cut, [Pass, Pass, Pass, Pass, Reset, Pass]),
    ] {
        let gate = Gate::default();
        let fault = Interruption { commit: 1, kind };
        gate.interrupt(KEY.into(), fault);
        let call = |command| {
            let mut connection = gate.connection();
            [send(&mut connection, command), connection.sent(Party::Callee, b":1\r\n")]
        };
        assert_eq!(["INCR a", "INCR b", "GET c"].map(call).concat(), expected, "{kind:?}");
        assert_eq!(gate.finish().fault, Some(fault));
        assert_eq!(call("GET c"), [Pass; 2]);
    }
}

#[test]
fn a_commit_belongs_to_the_request_that_has_made_its_changes() {
    let gate = Gate::default();
    let mut connection = gate.connection();
    let mut transaction =
        |key| ["MULTI", &format!("SET session:{key} 1"), "EXEC"].map(|it| send(&mut connection, it));
    gate.listen(true);
    transaction("w7");
    gate.listen(false);
    gate.interrupt(KEY.into(), Interruption { commit: 0, kind: CommitFault::Fail });
    assert_eq!(transaction("w7"), [Handling::Pass; 3]);
    assert_eq!(transaction(KEY), [Handling::Pass, Handling::Pass, Handling::Reset]);
}
