//! Proves before the first write that each write stays within its key, and finds the reads that show a key.
//!
//! Two keys are set up. A value counts only if it differs between them. If a write relies on a cookie or a header, a read
//! must depend on that: it is sent with it, without it, and with it again.

use std::collections::BTreeSet;

use hyper::header::COOKIE;

use super::jobs::{Action, Job};
use super::session::{Filling, Session};
use super::tour;
use crate::requests::exact;
use crate::requests::file::keys::{self, Address};
use crate::requests::file::template::Part;
use crate::requests::file::{Kind, Request};
use crate::requests::judge::masks::{Mask, leaves};
use crate::requests::trial::{ANY_KEY, Purpose, Role, Step, Trial};

/// Sets up a key. After an `earlier` one, it also tries the reads that a cookie or a header may direct to the key.
pub(super) fn job(session: &Session, earlier: Option<&Trial>) -> Job {
    let file = &session.file;
    let lead = tour::sequence(file, &[], &file.of_kind(Kind::Write)).lead;
    let mut actions = Vec::from_iter(lead.into_iter().map(|step| Action::Send(0, Role::Lead, step)));
    let has_cookies = earlier.is_some_and(|it| session.edit_key(&it.key, |own| !own.cookies.is_empty()));
    for request in file.of_kind(Kind::Read).into_iter().filter(|_| earlier.is_some()) {
        let read = &file.requests[request];
        if !read.is_keyed && (has_cookies || read.parts().any(|part| file.differs_by_key(part))) {
            let roles = [Role::Early, Role::Stranger, Role::Early];
            actions.extend(roles.map(|role| Action::Send(0, role, Step { request, n: 0 })));
        }
    }
    Job::new(session.fresh_key(), Purpose::Proof, actions)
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
        let implicit = Vec::from_iter(reads.iter().copied().filter(|&read| self.depends_on_key(read)));
        let mut unkeyed = Vec::from_iter(file.requests.iter().filter(|it| it.kind == Kind::Write));
        unkeyed.retain(|write| !self.stays_within_key(write, &implicit));
        reads.retain(|at| {
            implicit.contains(at) || keys::is_keyed(&file.requests[*at], &|part| self.differs(part))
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
        let tokens =
            request.url.iter().chain(&request.body).filter(|it| keys::is_token(it) && self.differs(it));
        let mut selectors: BTreeSet<_> =
            headers.map(|(name, _)| name.to_lowercase()).chain(tokens.map(Part::to_string)).collect();
        let [first, second] =
            self.fillings(request, |it| it.url().map(|url| it.values.cookies_for(&url)).ok());
        if first != second && !request.has_no_cookie_jar {
            selectors.insert(COOKIE.to_string());
        }
        selectors
    }

    fn depends_on_key(&self, read: usize) -> bool {
        let [other, own] = self.trials;
        let answers = Vec::from_iter(own.early.iter().filter(|it| it.step.request == read));
        let [before, without, after] = answers[..] else { return false };
        let mut noise = Mask::default();
        noise.widen(&[&before.body.value()], &[&after.body.value()]);
        let is_other = without.status != before.status
            || noise.apply(&without.body.value()) != noise.apply(&before.body.value());
        before.is_success()
            && without.is_decided()
            && is_other
            && !self.selectors(&self.session.file.requests[read]).is_empty()
            && !before.body.as_str().contains(&other.key)
            && (!self.logs_in_as_one_user() || before.body.as_str().contains(ANY_KEY))
    }

    /// Then each key has a session of its own, but all of them see that user's records.
    fn logs_in_as_one_user(&self) -> bool {
        let is_login = |it: &Request| {
            let login = it
                .headers
                .iter()
                .filter(|(_, value)| matches!(value.first(), Some(Part::Text(it)) if it == "Basic "));
            let mut parts = it.body.iter().chain(login.flat_map(|(_, value)| value));
            parts.any(|part| matches!(part.source(), Part::Secret(_)))
                && !it.parts().any(|it| *it == Part::Key)
        };
        self.session.file.requests.iter().any(|it| it.kind == Kind::Setup && is_login(it))
    }

    /// `implicit`: the reads that depend on a cookie or a header.
    fn stays_within_key(&self, write: &Request, implicit: &[usize]) -> bool {
        let file = &self.session.file;
        let differs = &|part: &Part| self.differs(part);
        let selectors = self.selectors(write);
        let mut alike =
            implicit.iter().filter(|&&read| self.selectors(&file.requests[read]).is_subset(&selectors));
        match keys::address(file, write, differs) {
            Address::Keyed => true,
            Address::Implicit => alike.next().is_some(),
            // An item of the key's own object, as in `/cart/items/5`, unless a fresh one has it already.
            Address::FixedId(id) => alike.any(|&read| {
                let [object, path] =
                    [&file.requests[read], write].map(|it| keys::segments(file, it, differs));
                let shown = self.trials[1].early.iter().find(|it| it.step.request == read);
                let mut values =
                    shown.into_iter().flat_map(|it| leaves(&it.body.value()).into_values()).flatten();
                object.len() < path.len()
                    && path.starts_with(&object)
                    && !values
                        .any(|value| exact::parse(&value).is_some_and(|value| exact::unquoted(&value) == id))
            }),
        }
    }
}
