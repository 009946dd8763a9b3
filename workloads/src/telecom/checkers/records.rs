//! Every call is recorded once and permanently, and the totals are correct.
//!
//! - No customer has a call twice (`call-recorded-twice`), or one that nobody had requested by then (`unasked-call`).
//! - Every read after a call was acknowledged contains it (`lost-call`).
//! - The balance is the cost of all calls, the plan is that of the last one, and the version is their number. The
//!   response to a new call returns the values right after it (`wrong-record`).
//! - A retry returns the same as the first attempt (`retry-done-again`).

use std::collections::{BTreeMap, BTreeSet, HashMap};

use ordeal_checkers::format::count;
use ordeal_core::sorting::sort_by_number;
use ordeal_core::{Anomaly, EventKind, Finding, History, Operation};

use super::super::answers::{Customer, Done, plan_of, request_id};
use super::{Answers, asked, customer_of};
use crate::batch::Batch;
use crate::report::{Report, anomaly_of, answered, place_at, which};

const NAME: &str = "records";

pub(in crate::telecom) const RECORDS: Batch = Batch::new(NAME, check);

/// A request, with the earliest time at which it may have taken effect.
struct Request<'a> {
    customer: &'a str,
    cost: u64,
    call: u64,
}

fn check(_: &History, operations: &[Operation<'_>]) -> Finding {
    let answers = Answers::of(operations);
    let mut requests: HashMap<u64, Request<'_>> = HashMap::new();
    for op in operations.iter().filter(|op| op.kind() != EventKind::Fail) {
        if let (Some((request, cost)), Some(customer)) = (asked(op), customer_of(op)) {
            let known = requests.entry(request).or_insert(Request { customer, cost, call: op.call });
            known.call = known.call.min(op.call);
        }
    }
    let mut report = Report::of(Vec::new(), &answers.unread);
    let acknowledged = acknowledged(&answers);
    for (customer, read, op) in &answers.reads {
        let known = |request: &u64| requests.get(request).filter(|known| known.customer == *customer);
        report.add_all(twice(customer, read, op));
        report.add_all(unasked(customer, read, op, &known));
        report.add_all(wrong(customer, read, op, &known));
        report.add_all(lost(customer, read, op, acknowledged.get(customer)));
    }
    let longest = longest(&answers);
    for (customer, done, op) in &answers.puts {
        let read = longest.get(customer).copied();
        report.add_all(wrong_receipt(customer, done, op, read, &requests));
    }
    report.add_all(retries(&answers));
    let calls: usize = acknowledged.values().map(Vec::len).sum();
    let checked = format!("{} acknowledged, {}", count(calls, "call"), count(answers.reads.len(), "read"));
    report.finding(NAME, checked, calls == 0 || answers.reads.is_empty())
}

/// The acknowledged calls of each customer, in order of acknowledgement.
type Acknowledged<'a> = BTreeMap<&'a str, Vec<(u64, &'a Operation<'a>)>>;

fn acknowledged<'a>(answers: &Answers<'a>) -> Acknowledged<'a> {
    let mut all: Acknowledged<'a> = BTreeMap::new();
    for (customer, _, op) in &answers.puts {
        if let Some((request, _)) = asked(op) {
            all.entry(customer).or_default().push((request, *op));
        }
    }
    all.values_mut().for_each(|calls| sort_by_number(calls, |(_, op)| op.ret));
    all
}

fn twice(customer: &str, read: &Customer, op: &Operation<'_>) -> Option<Anomaly> {
    let mut seen = BTreeSet::new();
    let again = read.calls.iter().find(|call| !seen.insert(**call))?;
    let message = format!("{} with call {} twice in `calls`.", answered(op), request_id(*again));
    Some(anomaly_of("call-recorded-twice", Some(customer), message, &[op]))
}

fn unasked<'r, 'a: 'r>(
    customer: &str,
    read: &Customer,
    op: &Operation<'_>,
    known: &impl Fn(&u64) -> Option<&'r Request<'a>>,
) -> Option<Anomaly> {
    let foreign = |call: &&u64| known(call).is_none_or(|request| request.call > op.ret);
    let call = read.calls.iter().find(foreign)?;
    let message = format!(
        "{} with call {} in `calls`, which nobody had sent for this customer.",
        answered(op),
        request_id(*call)
    );
    Some(anomaly_of("unasked-call", Some(customer), message, &[op]))
}

fn wrong<'r, 'a: 'r>(
    customer: &str,
    read: &Customer,
    op: &Operation<'_>,
    known: &impl Fn(&u64) -> Option<&'r Request<'a>>,
) -> Option<Anomaly> {
    let costs: Option<Vec<u64>> = read.calls.iter().map(|call| known(call).map(|r| r.cost)).collect();
    // Unknown calls are reported as another anomaly.
    let balance = costs?.iter().fold(0_i64, |sum, cost| sum.saturating_sub_unsigned(*cost));
    let plan = read.calls.last().map(|call| plan_of(*call));
    let version = read.by.as_ref().map(|by| by.version);
    if balance == read.balance
        && plan == read.plan
        && version.is_none_or(|version| version == read.calls.len() as u64)
    {
        return None;
    }
    let is = format!(
        "a balance of {} and plan {}{}",
        read.balance,
        read.plan.as_deref().unwrap_or("none"),
        version.map_or_else(String::new, |version| format!(" at version {version}"))
    );
    let calls = read.calls.len();
    let message = format!(
        "{} with {is}, but the {} make a balance of {balance} and {}.",
        answered(op),
        count(calls, "recorded call"),
        plan.map_or_else(|| "no plan".to_owned(), |plan| format!("plan {plan}"))
    );
    Some(anomaly_of("wrong-record", Some(customer), message, &[op]))
}

/// The read with the most calls, for each customer.
fn longest<'r>(answers: &'r Answers<'_>) -> HashMap<&'r str, &'r Customer> {
    let mut longest: HashMap<&str, &Customer> = HashMap::new();
    for (customer, read, _) in &answers.reads {
        let known = longest.entry(customer).or_insert(read);
        if known.calls.len() < read.calls.len() {
            *known = read;
        }
    }
    longest
}

/// The anomaly if the response to a new call has another plan than requested, or a balance that is not the cost of the
/// calls up to this one. `read`, the longest read of the customer, shows these calls. Differences in the order of calls
/// are reported by other checkers.
fn wrong_receipt(
    customer: &str,
    done: &Done,
    op: &Operation<'_>,
    read: Option<&Customer>,
    requests: &HashMap<u64, Request<'_>>,
) -> Option<Anomaly> {
    let (request, _) = asked(op)?;
    let calls = read.and_then(|read| read.calls.get(..=read.calls.iter().position(|call| *call == request)?));
    let calls = calls.filter(|calls| done.by.as_ref().is_none_or(|by| by.version == calls.len() as u64));
    let costs = calls.and_then(|calls| calls.iter().map(|call| Some(requests.get(call)?.cost)).collect());
    let balance =
        costs.map(|costs: Vec<u64>| costs.iter().fold(0_i64, |sum, c| sum.saturating_sub_unsigned(*c)));
    let plan = plan_of(request);
    if done.plan == plan && balance.is_none_or(|balance| balance == done.balance) {
        return None;
    }
    let is = format!("a balance of {} and plan {}", done.balance, done.plan);
    let message = format!(
        "{} with {is}, but it had to be {}plan {plan}.",
        answered(op),
        balance.map_or_else(String::new, |balance| format!("a balance of {balance} and "))
    );
    Some(anomaly_of("wrong-record", Some(customer), message, &[op]))
}

fn lost(
    customer: &str,
    read: &Customer,
    op: &Operation<'_>,
    acknowledged: Option<&Vec<(u64, &Operation<'_>)>>,
) -> Option<Anomaly> {
    let seen: BTreeSet<u64> = read.calls.iter().copied().collect();
    let before = acknowledged?.iter().take_while(|(_, put)| put.ret < op.call);
    let missing: Vec<_> = before.filter(|(request, _)| !seen.contains(request)).collect();
    let (request, put) = missing.first()?;
    let others = match missing.len() - 1 {
        0 => String::new(),
        1 => " 1 acknowledged call is missing too.".to_owned(),
        others => format!(" {} are missing too.", count(others, "acknowledged call")),
    };
    let message = format!(
        "{} without call {} in `calls`, which {} had recorded before.{others}",
        answered(op),
        request_id(*request),
        which(put)
    );
    Some(anomaly_of("lost-call", Some(customer), message, &[*put, op]))
}

fn retries(answers: &Answers<'_>) -> Vec<Anomaly> {
    let mut first: HashMap<u64, (u64, &Operation<'_>)> = HashMap::new();
    let mut anomalies = Vec::new();
    for (customer, done, op) in &answers.puts {
        let Some((request, _)) = asked(op) else { continue };
        let Some(version) = done.by.as_ref().map(|by| by.version) else { continue };
        let (known, earlier) = *first.entry(request).or_insert((version, op));
        if known != version {
            let message = format!(
                "call {} was recorded twice: as version {known} (answered by {}) and as version {version} \
                 (answered by {}).",
                request_id(request),
                place_at(earlier),
                place_at(op)
            );
            anomalies.push(anomaly_of("retry-done-again", Some(customer), message, &[earlier, op]));
        }
    }
    anomalies
}
