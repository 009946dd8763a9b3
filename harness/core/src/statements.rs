//! The few statements that explain a steered race, in the order in which they ran.

use serde::{Deserialize, Serialize};

use crate::{CallEffect, Racer, Schedule, StoreCall};

const STATEMENTS_MAX: usize = 10;
/// What a verdict says if it lacks statements.
pub const NO_STATEMENTS: &str = "Ordeal reads the statements of PostgreSQL and Redis without TLS; \
                                 for PostgreSQL, connect with `sslmode=disable`";

/// A race in which one operation was held at a call to its store, as a violation shows it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeldRace {
    /// The name of the operation that was held.
    pub first: String,
    /// The name of the one that ran meanwhile.
    pub second: String,
    /// For how long the first was held.
    pub held_ms: u64,
    /// At most ten, in the order in which they ran.
    pub statements: Vec<Statement>,
    /// Whether some calls were encrypted, or in an unknown protocol.
    #[serde(default, rename = "unread_calls", skip_serializing_if = "std::ops::Not::not")]
    pub has_unread_calls: bool,
}

/// A statement that helps to explain a race.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    /// The operation for which it ran.
    pub by: Racer,
    /// Its text, without values.
    pub text: String,
    /// What is special about it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mark: Option<StatementMark>,
}

/// The part that a statement has in a race.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StatementMark {
    /// The other operation changed what it had read, before its own operation wrote.
    OutdatedRead,
    /// The first operation was held before it.
    Held,
}

impl HeldRace {
    /// The race of the operations with these names; `None` unless the first was held.
    pub fn of(schedule: &Schedule, [first, second]: [String; 2]) -> Option<Self> {
        let held_ms = schedule.held_ms?;
        let statement = |(call, reason): (&StoreCall, Reason)| {
            let mark = match reason {
                Reason::OutdatedRead => Some(StatementMark::OutdatedRead),
                Reason::Held => Some(StatementMark::Held),
                Reason::Lock | Reason::Write | Reason::Read => None,
            };
            Some(Statement { by: call.by, text: call.statement.clone()?, mark })
        };
        let statements = shown(schedule).into_iter().filter_map(statement).collect();
        Some(HeldRace { first, second, held_ms, statements, has_unread_calls: schedule.has_unread_calls() })
    }

    /// Whether both show the same statements, so that they have one cause.
    pub fn is_like(&self, other: &HeldRace) -> bool {
        !self.has_unread_calls && !other.has_unread_calls && self.statements == other.statements
    }

    /// Whether its statements show why it went wrong.
    pub fn has_outdated_read(&self) -> bool {
        self.statements.iter().any(|it| it.mark == Some(StatementMark::OutdatedRead))
    }
}

impl Schedule {
    /// Whether its calls show why it may go wrong.
    pub fn has_outdated_read(&self) -> bool {
        !outdated_reads(&self.calls).is_empty()
    }

    /// Whether it has a call of which nothing but its turn is known.
    pub fn has_unread_calls(&self) -> bool {
        self.calls.iter().any(|call| call.statement.is_none())
    }
}

/// The note of a pass that says how many schedules were tried.
pub fn schedules_in_words(tried: usize, of: usize, has_unread_calls: bool) -> String {
    let text = format!("requests were held at their calls to the store in {tried} of {of} schedules");
    if has_unread_calls { format!("{text}. {NO_STATEMENTS}") } else { text }
}

/// Why a statement is shown, the strongest reason first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Reason {
    OutdatedRead,
    Held,
    Lock,
    /// It is its request's first change of its table with that verb, or a commit.
    Write,
    /// It is its request's last read of a table before a write of that table.
    Read,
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
            CallEffect::Change => {
                let mut earlier = calls[..at].iter().filter(is_like);
                earlier.all(|it| is_read(it) || verb(it) != verb(&calls[at])).then_some(Reason::Write)
            }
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

fn verb(call: &StoreCall) -> Option<&str> {
    call.statement.as_deref()?.split(' ').next()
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
                "w" | "d" => CallEffect::Change,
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
    fn an_insertion_after_a_deletion_is_shown() {
        assert_eq!(shown_of(1, "Adx Bdx Bwx Bwx Bc Awx Ac"), "Adx Bdx Bwx Bc Awx Ac");
    }

    #[test]
    fn at_most_ten_statements_are_shown() {
        let many = format!("Arx {}Acx", "Bcx Bcy ".repeat(10));
        assert_eq!(shown_of(1, &many), format!("Arx! {}Acx", "Bcx Bcy ".repeat(4)));
    }
}
