//! The few statements that explain a steered race, in the order in which they ran.

use ordeal_core::{CallEffect, Racer, Schedule, StoreCall};

use super::schedules::has_turns;
use crate::requests::file::RequestFile;
use crate::requests::trial::Trial;

const STATEMENTS_MAX: usize = 10;
pub(super) const NO_STATEMENTS: &str = "Ordeal reads the statements of PostgreSQL and Redis without TLS; \
                                        for PostgreSQL, connect with `sslmode=disable`";

/// Why a statement is shown, the strongest reason first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    OutdatedRead,
    Held,
    Lock,
    /// It is the first change of its table by its request, or a commit.
    Write,
    /// It is its request's last read of a table before a write of that table.
    Read,
}

/// Whether both keys show the same statements, so that they have one cause.
pub(super) fn are_alike(one: &Trial, other: &Trial) -> bool {
    let (Some(first), Some(second)) = (&one.schedule, &other.schedule) else { return false };
    one.was_held() && other.was_held() && !has_turns(one) && shown(first) == shown(second)
}

/// None unless a request of this key was held.
pub(super) fn lines(file: &RequestFile, trial: &Trial) -> Vec<String> {
    let Some(schedule @ Schedule { held_ms: Some(held_ms), .. }) = &trial.schedule else {
        return Vec::new();
    };
    let mut racing = Vec::from_iter(&trial.writes);
    racing.sort_by_key(|it| it.began_ns);
    let name = |at: usize| racing.get(at).map_or("", |it| &*file.requests[it.step.request].name);
    let mut lines = vec![format!(
        "A is `{}`, which was held for {held_ms} ms before a call to the store. B is `{}`, which was sent meanwhile.",
        name(0),
        name(1)
    )];
    if has_turns(trial) {
        lines.push(format!("{NO_STATEMENTS}."));
    }
    for (call, reason) in shown(schedule) {
        let Some(statement) = &call.statement else { continue };
        let racer = if call.by == Racer::First { "A" } else { "B" };
        let mark = match reason {
            Reason::OutdatedRead => "  ← outdated when it is used",
            Reason::Held => "  ← held until here",
            Reason::Lock | Reason::Write | Reason::Read => "",
        };
        lines.push(format!("{racer}: {statement}{mark}"));
    }
    lines
}

fn shown(schedule: &Schedule) -> Vec<(&StoreCall, Reason)> {
    let calls = &schedule.calls;
    let held = match schedule.call {
        Some(number) => schedule.calls_of_first().nth(number),
        None => schedule.calls_of_first().find(|&at| !is_read(&calls[at])),
    };
    let outdated = outdated_reads(calls);
    let reason = |at: usize| {
        let StoreCall { by, effect, object, .. } = &calls[at];
        let is_like = |other: &&StoreCall| other.by == *by && other.object == *object;
        match effect {
            _ if outdated.contains(&at) => Some(Reason::OutdatedRead),
            _ if Some(at) == held => Some(Reason::Held),
            // Of a poll, only the last attempt is shown.
            CallEffect::Write | CallEffect::Lock
                if calls[at + 1..].iter().find(|next| next.by == *by) == Some(&calls[at]) =>
            {
                None
            }
            CallEffect::Lock => Some(Reason::Lock),
            CallEffect::Commit | CallEffect::Write => Some(Reason::Write),
            CallEffect::Change => calls[..at].iter().filter(is_like).all(is_read).then_some(Reason::Write),
            CallEffect::Read => calls[at + 1..]
                .iter()
                .find(is_like)
                .is_some_and(|next| !is_read(next))
                .then_some(Reason::Read),
        }
    };
    let mut shown = Vec::from_iter((0..calls.len()).filter_map(|at| Some((reason(at)?, at))));
    shown.sort_unstable();
    shown.truncate(STATEMENTS_MAX);
    shown.sort_unstable_by_key(|(_, at)| *at);
    shown.into_iter().map(|(reason, at)| (&calls[at], reason)).collect()
}

/// Whether the statements of this key show why it went wrong.
pub(super) fn has_outdated_read(trial: &Trial) -> bool {
    trial.schedule.as_ref().is_some_and(|schedule| !outdated_reads(&schedule.calls).is_empty())
}

/// What shows that a read is outdated: the other request makes a write take effect between it and a write of the reader.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Evidence {
    /// The other writes the table that was read, before the reader's next write.
    SameTable,
    /// It does so before the reader's last write, who may first write something else.
    SameTableLater,
    /// It writes anything before the reader's next write. A view names no table that is written.
    AnyTable,
}

/// The outdated reads, by the best evidence that any has.
fn outdated_reads(calls: &[StoreCall]) -> Vec<usize> {
    let writes = Vec::from_iter((0..calls.len()).filter_map(|at| Some((&calls[at], effect_of(calls, at)?))));
    for evidence in [Evidence::SameTable, Evidence::SameTableLater, Evidence::AnyTable] {
        let outdated =
            Vec::from_iter((0..calls.len()).filter(|&at| is_outdated(calls, &writes, at, evidence)));
        if !outdated.is_empty() {
            return outdated;
        }
    }
    Vec::new()
}

/// The position of the call with which this one takes effect, if it writes.
fn effect_of(calls: &[StoreCall], write: usize) -> Option<usize> {
    let is_its_commit =
        |at: &usize| calls[*at].by == calls[write].by && calls[*at].effect == CallEffect::Commit;
    match calls[write].effect {
        CallEffect::Read | CallEffect::Lock => None,
        CallEffect::Change => (write..calls.len()).find(is_its_commit),
        CallEffect::Commit | CallEffect::Write => Some(write),
    }
}

/// Of several such reads, only the last counts. `writes`: each with the position at which it takes effect.
fn is_outdated(calls: &[StoreCall], writes: &[(&StoreCall, usize)], at: usize, evidence: Evidence) -> bool {
    let read = &calls[at];
    let is_of_any_table = evidence == Evidence::AnyTable;
    let is_related = |other: &StoreCall| is_of_any_table || other.object == read.object;
    let later = writes.iter().filter(|(_, effect)| *effect > at);
    let own = later.clone().filter(|(write, _)| write.by == read.by).map(|(_, effect)| *effect);
    let used = if evidence == Evidence::SameTableLater { own.max() } else { own.min() };
    let Some(used) = used else { return false };
    let mut others =
        later.filter(|(write, effect)| write.by != read.by && *effect < used && is_related(write));
    is_read(read)
        && others.any(|&(_, effect)| {
            let between = &calls[at + 1..if is_of_any_table { used } else { effect }];
            !between.iter().any(|it| it.by == read.by && is_read(it) && is_related(it))
        })
}

fn is_read(call: &StoreCall) -> bool {
    !call.effect.writes()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each call is its request, its effect and its table. An outdated read gets a `!`.
    fn shown_of(held: usize, calls: &str) -> String {
        let call = |text: &str| StoreCall {
            by: if text.starts_with('A') { Racer::First } else { Racer::Second },
            effect: match &text[1..2] {
                "r" => CallEffect::Read,
                "l" => CallEffect::Lock,
                "w" => CallEffect::Change,
                _ if text.len() == 2 => CallEffect::Commit,
                _ => CallEffect::Write,
            },
            statement: Some(text.to_owned()),
            object: text[2..].to_owned(),
        };
        let schedule =
            Schedule { call: Some(held), calls: calls.split(' ').map(call).collect(), ..Schedule::default() };
        let word = |(call, reason): (&StoreCall, Reason)| {
            call.statement.clone().unwrap() + if reason == Reason::OutdatedRead { "!" } else { "" }
        };
        Vec::from_iter(shown(&schedule).into_iter().map(word)).join(" ")
    }

    #[test]
    fn the_last_read_of_what_the_other_has_changed_is_outdated() {
        assert_eq!(shown_of(3, "Aru Arx Arx Bru Brx Bwx Bwx Bc Awx Ac"), "Arx! Brx Bwx Bc Awx Ac");
        assert_eq!(shown_of(1, "Arx Bwx Bc Awy Arx Ac"), "Arx! Bwx Bc Awy Ac");
    }

    #[test]
    fn a_read_before_the_held_commit_is_outdated_too() {
        assert_eq!(shown_of(2, "Arx Awx Brx Bwx Ac Bc"), "Arx Awx Brx! Bwx Ac Bc");
    }

    #[test]
    fn a_read_of_a_view_names_no_table_that_is_written() {
        assert_eq!(shown_of(2, "Aru Arv Brv Bcx Acx"), "Arv! Bcx Acx");
    }

    #[test]
    fn a_lock_in_another_store_neither_outdates_a_read_nor_is_shown_for_each_poll() {
        assert_eq!(
            shown_of(3, "Acl Arx Awx Bcl Bcl Bcl Brx Bwx Ac Bc Acl"),
            "Acl Arx Awx Bcl Brx! Bwx Ac Bc Acl"
        );
    }

    #[test]
    fn a_lock_is_shown_although_its_table_is_not_written() {
        assert_eq!(shown_of(2, "Alt Arx Awx Blt Ac Brx Bwx Bc"), "Alt Arx Awx Blt Ac Brx Bwx Bc");
    }

    #[test]
    fn at_most_ten_statements_are_shown() {
        let many = format!("Arx {}Acx", "Bcx Bcy ".repeat(10));
        assert_eq!(shown_of(1, &many), format!("Arx! {}Acx", "Bcx Bcy ".repeat(4)));
    }
}
