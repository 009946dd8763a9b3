//! A cache node: it serves its copies while its lease lasts, and forwards everything else to the database.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordeal_kit::lease::{Clock, Terms};
use ordeal_kit::{ApiError, Id, PeerClient, PeerError, locked, post_json};

use crate::bugs::Bug;
use crate::copies::Copies;
use crate::leases::Holder;
use crate::messages::{
    AskEvents, AskLease, AskRead, AskWrite, DATABASE, EVENTS, Events, Found, Granted, Invalidate, LEASE,
    READ, Refusal, WRITE, renewal,
};
use crate::score::{CurrentScore, Score};

/// The pause before a lease is requested again after a failure.
const RETRY_PAUSE: Duration = Duration::from_millis(5);

/// A cache node.
#[derive(Debug)]
pub(crate) struct Cache {
    pub(crate) own: usize,
    pub(crate) clock: Clock,
    pub(crate) terms: Terms,
    pub(crate) copies: Mutex<Copies>,
    /// For leases, with a short timeout.
    pub(crate) lease_client: PeerClient,
    /// For everything else.
    pub(crate) database: PeerClient,
    pub(crate) bug: Option<Bug>,
}

impl Cache {
    fn holder(&self) -> Holder {
        Holder { cache: self.own, session: locked(&self.copies).session() }
    }

    /// The score of a match, and whether it was a hit: answered without the database.
    pub(crate) async fn read(&self, of: Id) -> Result<(CurrentScore, bool), ApiError> {
        match self.hit(&of) {
            Some(standing) => Ok((standing, true)),
            None => Ok((self.read_database(of).await?, false)),
        }
    }

    /// This cache's copy, if it may be served now.
    fn hit(&self, of: &Id) -> Option<CurrentScore> {
        let copies = locked(&self.copies);
        // The time is read under the lock: the lease may expire while a thread waits for it.
        copies.hit(of, self.clock.now())
    }

    /// Reads the match from the database, and keeps the answer as a copy.
    pub(crate) async fn read_database(&self, of: Id) -> Result<CurrentScore, ApiError> {
        let holder = self.holder();
        let found: Found = post_json(&self.database, DATABASE, READ, &AskRead { of: of.clone(), holder })
            .await
            .map_err(not_read)?;
        self.keep(&of, &found, holder);
        Ok(found.standing)
    }

    /// Writes to the database, and keeps its answer as a copy.
    pub(crate) async fn write(
        self: &Arc<Self>,
        of: Id,
        request_id: Id,
        score: Score,
    ) -> Result<CurrentScore, ApiError> {
        if self.bug == Some(Bug::WriteBack)
            && let Some(standing) = self.write_back(&of, &request_id, &score)
        {
            return Ok(standing);
        }
        self.write_through(of, request_id, score).await
    }

    async fn write_through(&self, of: Id, request_id: Id, score: Score) -> Result<CurrentScore, ApiError> {
        let holder = self.holder();
        let ask = AskWrite { of: of.clone(), request_id, score, holder };
        let written: Result<Found, Refusal> =
            post_json(&self.database, DATABASE, WRITE, &ask).await.map_err(not_written)?;
        let found = written.map_err(refused)?;
        self.keep(&of, &found, holder);
        Ok(found.standing)
    }

    /// The bug `write-back`: changes this cache's copy, if there is one, and writes to the database later.
    fn write_back(self: &Arc<Self>, of: &Id, request_id: &Id, score: &Score) -> Option<CurrentScore> {
        let mut copies = locked(&self.copies);
        let copy = copies.hit(of, self.clock.now())?;
        let session = copies.session()?;
        let standing = CurrentScore { sequence: copy.sequence + 1, score: Some(score.clone()) };
        copies.fill(of, standing.clone(), session);
        let (cache, of, request_id, score) =
            (Arc::clone(self), of.clone(), request_id.clone(), score.clone());
        tokio::spawn(async move { cache.write_through(of, request_id, score).await });
        Some(standing)
    }

    /// The events of a match, which are never copied.
    pub(crate) async fn events(&self, ask: &AskEvents) -> Result<Events, ApiError> {
        post_json(&self.database, DATABASE, EVENTS, ask).await.map_err(not_read)
    }

    /// Drops copies older than the event that is about to be written.
    pub(crate) fn invalidate(&self, message: &Invalidate) {
        locked(&self.copies).invalidate(&message.of, message.sequence);
    }

    fn keep(&self, of: &Id, found: &Found, holder: Holder) {
        if let Some(session) = holder.session.filter(|_| found.may_copy) {
            locked(&self.copies).fill(of, found.standing.clone(), session);
        }
    }

    /// Keeps the lease renewed. Never returns.
    pub(crate) async fn keep_lease(self: Arc<Self>) {
        loop {
            let pause = if self.renew().await { renewal(self.terms) } else { RETRY_PAUSE };
            tokio::time::sleep(pause).await;
        }
    }

    /// Renews the lease, or asks for a new one; returns whether it was granted.
    async fn renew(&self) -> bool {
        // Read before the request is sent, and so before the database grants the lease.
        let asked = self.clock.now();
        let ask = AskLease { cache: self.own, session: locked(&self.copies).session() };
        match post_json::<Granted>(&self.lease_client, DATABASE, LEASE, &ask).await {
            Ok(Some(session)) => {
                let from = if self.bug == Some(Bug::LeaseFromAnswer) { self.clock.now() } else { asked };
                locked(&self.copies).granted(session, ask.session, from);
                true
            }
            Ok(None) => {
                tracing::info!(session = ask.session, "the lease has expired");
                locked(&self.copies).end();
                false
            }
            Err(why) => {
                tracing::debug!(%why, "the lease was not renewed");
                false
            }
        }
    }
}

/// The error for a failed read. It is definite, because a read changes nothing.
#[allow(clippy::needless_pass_by_value, reason = "the signature map_err asks for")]
fn not_read(why: PeerError) -> ApiError {
    ApiError::unavailable(format!("there is no copy, and the database does not answer: {why}"))
}

#[allow(clippy::needless_pass_by_value, reason = "the signature map_err asks for")]
fn not_written(why: PeerError) -> ApiError {
    match why {
        PeerError::Busy | PeerError::Unreachable | PeerError::Refused(429 | 503) => {
            ApiError::unavailable(format!("the database did not accept the write: {why}"))
        }
        PeerError::NoAnswer(_) | PeerError::Refused(_) => {
            ApiError::maybe_done(format!("the database did not confirm the write: {why}"))
        }
    }
}

/// An error for a refused write: the database certainly did not write.
pub(crate) fn refused(why: Refusal) -> ApiError {
    match why {
        Refusal::Reused => ApiError::conflict("this request id was used for another score"),
        Refusal::Busy => ApiError::busy("too many writes are in progress"),
    }
}
