//! What a run sends before its load: the proof that the writes are safe, and the replays from which it chooses its races.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use ordeal_core::text::count;
use ordeal_core::{ErrorKind, Rng};

use super::batch::{Batch, BatchSource};
use super::proof::{self, Proof};
use super::replays::{Preparation, RETRY_PAUSE, Replays, SPARE_ATTEMPTS};
use super::session::lacking;
use super::tour;
use crate::requests::file::{Kind, Request};
use crate::requests::judge::doubt::Unsteady;
use crate::requests::judge::spec::Specification;
use crate::requests::judge::{limits, words};
use crate::requests::terms::Terms;
use crate::requests::trial::{Purpose, RequestStep, Sequence, Trial, Trials};

pub(super) struct Learning {
    replays: Replays,
    proof_attempts: usize,
    setup_attempts: usize,
    /// The requests that have got the status 202, and whose lag is known. Each has whether that was on a fresh key, where
    /// its job may have nothing to do.
    measured: BTreeSet<(usize, bool)>,
    terms: Terms,
    rng: Rng,
}

impl Learning {
    pub(super) fn new(replays: Replays, terms: Terms, rng: Rng) -> Self {
        Learning { replays, proof_attempts: 0, setup_attempts: 0, measured: BTreeSet::new(), terms, rng }
    }

    /// Once further requests have got the status 202, sends their replays again and reads until the state rests. The tour
    /// then begins anew, and waits that long.
    fn measure_lag(&mut self, spec: &Specification<'_>) -> Option<Batch> {
        let mut deferred = Vec::new();
        let mut new = BTreeSet::new();
        for sequence in self.replays.attempts.keys() {
            let Some(sample) = spec.samples(sequence).first() else { continue };
            let is_fresh = spec.earlier_writes(sequence).is_empty();
            let last = sample.trial.deferred_requests().last().map(|request| (request, is_fresh));
            if let Some(last) = last.filter(|it| !self.measured.contains(it)) {
                new.insert(last);
                deferred.push(sequence);
            }
        }
        self.measured.extend(new);
        if spec.file.settle_ms > 0 || deferred.is_empty() {
            return None;
        }
        let batch = self.replays.lag(Purpose::Proof, &deferred);
        self.replays.attempts.clear();
        self.setup_attempts = 0;
        Some(batch)
    }

    /// Sets up two keys, and proves with them that the writes are safe. Returns the next batch for that, if any.
    fn prove(&mut self, trials: &Trials) -> Result<Option<Batch>, String> {
        let session = &self.replays.session;
        let file = &session.file;
        let unsent = [(); 2].map(|()| Trial { key: session.fresh_key(), ..Trial::default() });
        // A key for which there is nothing to send is set up already.
        let mut ready =
            Vec::from_iter(unsent.iter().take(usize::from(proof::job(session, &[], &[]).actions.is_empty())));
        ready.extend(trials.all.iter().filter(|it| it.is_set_up(file) && !it.has_gap));
        let implicit = ready.first().map(|first| proof::implicit_reads(session, first)).unwrap_or_default();
        let mut job = proof::job(session, &implicit, &[]);
        if job.actions.is_empty() {
            ready.push(&unsent[1]);
        }
        if let [first, second, ..] = ready[..] {
            let proof = Proof { session, trials: [first, second] };
            let mut reads = proof.reads()?;
            let open = Vec::from_iter(implicit.into_iter().filter(|read| !reads.contains(read)));
            if open.is_empty() || ready.len() > 2 {
                let after_writes = Proof { session, trials: [first, ready[ready.len() - 1]] };
                reads.extend(open.into_iter().filter(|&read| after_writes.depends_on_key(read)));
                reads.sort_unstable();
                session.reads.get_or_init(|| reads);
                return Ok(None);
            }
            job = proof::job(session, &open, &file.of_kind(Kind::Write));
        }
        let last = trials.all.last().unwrap_or(&unsent[0]);
        if self.proof_attempts > ready.len() && ready.iter().all(|it| it.key != last.key) {
            self.give_up(last, self.proof_attempts - ready.len())?;
            job = job.after(RETRY_PAUSE);
        }
        self.proof_attempts += 1;
        Ok(Some(Batch::OneAtATime(vec![job])))
    }

    /// The error if a fresh key has failed so often, and will go on failing.
    fn give_up(&self, last: &Trial, attempts: usize) -> Result<(), String> {
        let session = &self.replays.session;
        let file = &session.file;
        let is_lasting = last.error.as_ref().is_none_or(|(_, error)| {
            let error = ErrorKind::of(error);
            error.is_client_error() || error.status().is_some_and(|it| it.0 < 500)
        });
        if attempts < SPARE_ATTEMPTS || (!is_lasting && Instant::now() < self.replays.patient_until) {
            return Ok(());
        }
        let Some((at, error)) = &last.error else {
            let values = session.values(session.login(None).unwrap_or_default(), &last.key);
            let mut references =
                file.requests.iter().filter(|it| it.kind != Kind::Write).flat_map(Request::references);
            let why = references.find(|it| !values.taken.contains_key(it)).map(lacking);
            return Err(format!(
                "{}: {}{}",
                file.name,
                why.unwrap_or("no read succeeds".to_owned()),
                file.host_hint()
            ));
        };
        let Request { name, line, .. } = &file.requests[*at];
        let mut message = format!(
            "{}:{line}: `{name}` fails on a fresh key: {error}. It was {}",
            file.name, last.failed_request
        );
        if error.to_lowercase().contains("host") {
            message += ". If the service expects another host, add `# @header Host: NAME`";
        }
        Err(message + &file.host_hint())
    }
}

impl BatchSource for Learning {
    fn next(&mut self, trials: &Trials) -> Result<Option<Batch>, String> {
        let keys = count(trials.all.len(), "key");
        self.replays.session.show(format!("learning what each write does, on {keys} so far"));
        if self.replays.session.reads.get().is_none()
            && let Some(batch) = self.prove(trials)?
        {
            return Ok(Some(batch));
        }
        let file = Arc::clone(&self.replays.session.file);
        let spec = Specification::of(&file, trials);
        if let Some(batch) = self.measure_lag(&spec) {
            return Ok(Some(batch));
        }
        let setup = tour::sequence(&file, &[], &[]);
        if spec.samples(&setup).is_empty() {
            let attempts = self.setup_attempts;
            self.setup_attempts += 1;
            // The wait for a service that is starting must not use up the later replays.
            self.replays.attempts.insert(setup.clone(), attempts % self.replays.places);
            self.give_up(trials.all.last().unwrap_or(&Trial::default()), attempts)?;
            let pause = if attempts > 0 { RETRY_PAUSE } else { Duration::ZERO };
            return Ok(Some(self.replays.batch([&setup], &spec, pause)));
        }
        let wants = |it: &Sequence, replays| {
            spec.samples(it).len() < replays && self.replays.attempts(it) < replays + SPARE_ATTEMPTS - 1
        };
        let prefixes = match tour::prefixes(&spec, &wants) {
            Ok(prefixes) => prefixes,
            Err(lacking) => return Ok(Some(self.replays.batch(&lacking, &spec, Duration::ZERO))),
        };
        let mut setups = tour::double_setups(&file);
        let unsent = Vec::from_iter(setups.iter().filter(|it| wants(it, 1)));
        if !unsent.is_empty() {
            return Ok(Some(self.replays.batch(unsent, &spec, Duration::ZERO)));
        }
        if let Some(read) = spec.dead_read() {
            return Err(words::dead_read(&file, read));
        }
        limits::check_fields(&file, trials)?;
        let mut tours =
            Vec::from_iter(self.replays.attempts.keys().filter(|it| !spec.samples(it).is_empty()).cloned());
        // One of each kind of effect is repeated after the load.
        let mut kinds = BTreeSet::new();
        tours.sort_by_key(|it| it.lead.len());
        tours.retain(|it| {
            it.writes.is_empty()
                || kinds.insert((it.writes.clone(), spec.has_effect(it), spec.changed_fields(it)))
        });
        let Some(probe) = tours
            .iter()
            .filter(|it| spec.has_effect(it))
            .min_by_key(|it| (!spec.is_accepted(it), it.lead.len()))
            .cloned()
        else {
            let answers = words::tour(&spec).join("\n");
            return Err(format!(
                "{}: no write changes what the reads return, so nothing can be tested{}:\n{answers}",
                file.name,
                file.host_hint()
            ));
        };
        if let Some(why) = Unsteady::find(&spec).map(|it| it.describe(&file)) {
            if self.terms.is_draft {
                return Err(why);
            }
            self.replays.session.warn(&format!("expect an undecided run: {why}"));
        }
        let reads = self.replays.session.reads();
        setups.retain(|it| spec.is_race_of_setups(it));
        let is_known = |it: &Sequence| self.terms.is_known(it);
        let mut known = tour::scenarios(&spec, &prefixes, reads, &[], setups.clone(), &mut self.rng.clone());
        known.retain(is_known);
        setups.retain(|it| !is_known(it));
        let rests =
            if self.terms.has_faults { tour::with_rests(&file, &prefixes, reads) } else { Vec::new() };
        let others = [&setups[..], &setups, &rests].concat();
        let mut scenarios =
            tour::scenarios(&spec, &prefixes, reads, &self.terms.known, others, &mut self.rng);
        scenarios.retain(|it| self.terms.needed(it.pair()).is_some() && !(it.is_repeat() && is_known(it)));
        if self.terms.is_draft {
            let is_invisible = |it: &RequestStep| {
                file.requests[it.request].kind == Kind::Write && !spec.is_visible(it.request)
            };
            scenarios.retain(|it| !it.writes.iter().any(is_invisible));
        }
        self.replays.preparation.get_or_init(|| Preparation { scenarios, known, tours, probe });
        Ok(None)
    }
}
