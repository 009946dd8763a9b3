//! Proves before the first write that each write stays within its key, and finds the reads that show a key.
//!
//! Two keys are set up. A value counts only if it differs between them. If a write relies on a cookie or a header, a read
//! must depend on that: it is sent with it, without it, and with it again. A read that shows nothing of a fresh
//! key is tried once more when the writes are known to be safe.

use std::collections::BTreeSet;

use hyper::header::COOKIE;

use super::batch::{Action, Job};
use super::session::{Filling, Session};
use super::tour;
use crate::requests::answer::ANY_KEY;
use crate::requests::file::keys::{self, Address};
use crate::requests::file::template::{Part, Template};
use crate::requests::file::{Kind, Request};
use crate::requests::judge::masks::{Mask, leaves, loosened};
use crate::requests::trial::{Exchange, Purpose, RequestStep, Role, Trial};

/// After the writes in their order, so many pairs of them are sent.
const PAIRS_MAX: usize = 16;

/// Sets up a key, and tries these reads on it, first as it is, and then between these writes.
pub(super) fn job(session: &Session, reads: &[usize], writes: &[usize]) -> Job {
    let file = &session.file;
    let send = |role, step| Action::Send(0, role, step);
    let roles = [Role::Early, Role::Stranger, Role::Early];
    let probes =
        || reads.iter().flat_map(|&request| roles.map(|role| send(role, RequestStep { request, n: 0 })));
    let lead = tour::sequence(file, &[], &file.of_kind(Kind::Write)).lead;
    let mut actions = Vec::from_iter(lead.iter().map(|&step| send(Role::Lead, step)).chain(probes()));
    let alone = writes.iter().map(|&request| RequestStep { request, n: 1 });
    // One write may need another, and a third may undo that.
    let pairs = writes.iter().flat_map(|&first| writes.iter().map(move |&second| [first, second]));
    for write in alone.chain(pairs.take(PAIRS_MAX).flat_map(RequestStep::racing)) {
        actions.extend([send(Role::Aside, write)].into_iter().chain(probes()));
    }
    Job::new(session.fresh_key(), Purpose::Proof, actions)
}

/// The reads that a cookie or a header may direct to this key.
pub(super) fn implicit_reads(session: &Session, trial: &Trial) -> Vec<usize> {
    let file = &session.file;
    let has_cookies = session.edit_key(&trial.key, |own| !own.cookies.is_empty());
    let is_implicit =
        |it: &Request| !it.is_keyed && (has_cookies || it.parts().any(|part| file.differs_by_key(part)));
    file.of_kind(Kind::Read).into_iter().filter(|&read| is_implicit(&file.requests[read])).collect()
}

pub(super) struct Proof<'a> {
    pub(super) session: &'a Session,
    /// The second has the reads.
    pub(super) trials: [&'a Trial; 2],
}

impl Proof<'_> {
    /// The reads that show a key. The error lists the writes that may change anything else.
    pub(super) fn reads(&self) -> Result<Vec<usize>, String> {
        let file = &self.session.file;
        let mut reads = file.of_kind(Kind::Read);
        let implicit = Vec::from_iter(reads.iter().copied().filter(|&read| self.shows_only_key(read)));
        let mut unkeyed = Vec::from_iter(file.requests.iter().filter(|it| it.kind == Kind::Write));
        unkeyed.retain(|write| !self.stays_within_key(write, &implicit));
        reads.retain(|at| {
            self.depends_on_key(*at) || keys::is_keyed(file, &file.requests[*at], &|part| self.differs(part))
        });
        if reads.is_empty() {
            unkeyed.extend(file.requests.iter().filter(|it| it.kind == Kind::Read));
        }
        if unkeyed.is_empty() {
            return Ok(reads);
        }
        Err(format!(
            "{}: {}\n    A value of a setup names the key only if it differs between keys. So does a cookie or a header, \
             if a read also depends on it; let a setup put {{{{key}}}} into the object, so that the read shows it.",
            file.name,
            keys::refusal(file, &unkeyed)
        ))
    }

    fn fillings<T>(&self, request: &Request, of: impl Fn(&Filling<'_>) -> T) -> [T; 2] {
        self.trials.map(|Trial { key, .. }| {
            let values = self.session.values(self.session.login(None).unwrap_or_default(), key);
            of(&Filling { file: &self.session.file, request, key, n: 0, values: &values, is_stranger: false })
        })
    }

    /// A value that only a write gives is not known yet, and counts as the file says.
    fn differs(&self, part: &Part) -> bool {
        let file = &self.session.file;
        let [first, second] = self.fillings(&file.requests[0], |filling| filling.part(part).ok());
        file.differs_by_key(part) && (first.is_none() || first != second)
    }

    /// The headers and tokens by which a request differs between keys, and `cookie` if its cookies do.
    fn selectors(&self, request: &Request) -> BTreeSet<String> {
        let headers = request.headers.iter().filter(|(_, value)| value.iter().any(|part| self.differs(part)));
        let tokens = request
            .url
            .iter()
            .chain(&request.body)
            .filter(|it| keys::is_token(&self.session.file, it) && self.differs(it));
        let mut selectors: BTreeSet<_> =
            headers.map(|(name, _)| name.to_lowercase()).chain(tokens.map(Part::to_string)).collect();
        let [first, second] =
            self.fillings(request, |it| it.url().map(|url| it.values.cookies_for(&url)).ok());
        if first != second && !request.has_no_cookie_jar {
            selectors.insert(COOKIE.to_string());
        }
        selectors
    }

    fn answers(&self, read: usize) -> Vec<&Exchange> {
        self.trials[1].early.iter().filter(|it| it.step.request == read).collect()
    }

    /// Whether the read is evidence that its cookie or header selects an object of the key alone.
    fn shows_only_key(&self, read: usize) -> bool {
        let shows = |text: &str| self.answers(read).iter().any(|it| it.answer.body.as_str().contains(text));
        self.depends_on_key(read)
            && !shows(&self.trials[0].key)
            && (!self.logs_in_as_one_user() || shows(ANY_KEY))
    }

    pub(super) fn depends_on_key(&self, read: usize) -> bool {
        let answers = self.answers(read);
        let shows_dependence = |[before, without, after]: &[&Exchange; 3]| {
            let mut noise = Mask::default();
            noise.widen(&[&before.answer.body.value()], &[&after.answer.body.value()]);
            // Three reads are too few to show that a time or an order is no noise.
            let [own, other] = [before, without].map(|it| loosened(noise.apply(&it.answer.body.value())));
            let is_other = without.status() != before.status() || own != other;
            before.is_success() && without.status().is_some() && is_other
        };
        !self.selectors(&self.session.file.requests[read]).is_empty()
            && answers.as_chunks().0.iter().any(shows_dependence)
    }

    /// Then each key has a session of its own, but all of them see that user's records.
    fn logs_in_as_one_user(&self) -> bool {
        let file = &self.session.file;
        let is_login = |it: &Request| {
            let is_basic =
                |value: &&Template| matches!(value.first(), Some(Part::Text(it)) if it == "Basic ");
            let basic = it.headers.iter().map(|(_, value)| value).filter(is_basic).flatten();
            let parts = Vec::from_iter(it.body.iter().chain(basic));
            parts.iter().any(|part| matches!(part.source(), Part::Secret(_)))
                && !parts
                    .into_iter()
                    .chain(&it.url)
                    .any(|part| !keys::is_token(file, part) && self.differs(part))
        };
        file.requests.iter().find(|it| it.kind == Kind::Setup && it.method != "GET").is_some_and(is_login)
    }

    /// `implicit`: the reads that depend on a cookie or a header.
    fn stays_within_key(&self, write: &Request, implicit: &[usize]) -> bool {
        let file = &self.session.file;
        let differs = &|part: &Part| self.differs(part);
        let selectors = self.selectors(write);
        let address = keys::address(file, write, differs);
        let path = keys::segments(file, write, differs);
        let is_of_object = |read: &usize| {
            let request = &file.requests[*read];
            self.selectors(request).is_subset(&selectors)
                && keys::is_near(write, &address, &path, &keys::segments(file, request, differs))
        };
        // An item such as `/cart/items/5` is the key's own, unless a fresh key has it already.
        let has_item = |read: usize| {
            let Address::FixedId(id) = &address else { return false };
            let shown = self.trials[1].early.iter().find(|it| it.step.request == read);
            let mut values =
                shown.into_iter().flat_map(|it| leaves(&it.answer.body.value()).into_values()).flatten();
            values.any(|value| value.trim_matches('"') == id)
        };
        address == Address::Keyed || implicit.iter().any(|read| is_of_object(read) && !has_item(*read))
    }
}
