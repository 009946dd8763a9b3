//! A fault of a whole service or link that is worth trying, and the kinds of request at which it is.

/// At which requests a fault is injected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Timing {
    /// During writes: what is done if a part of a write fails?
    Writes,
    /// During reads: is the fallback right?
    Reads,
    /// During concurrent writes, for long: do they exclude each other after a lock has expired?
    Contention,
    /// In the middle of a write: is it done whole or not at all?
    Inside,
    /// In the middle of the job that a write has begun, and for which the suite waits: is it done once?
    InJob,
    /// After writes: was everything stored?
    After,
    /// Between a write with an idempotency key and its retry: is the key remembered?
    Retry,
}

impl Timing {
    /// Whether the fault stays active while requests are served, instead of coming and going.
    pub(crate) fn spans_requests(self) -> bool {
        matches!(self, Timing::Writes | Timing::Reads | Timing::Contention)
    }
}

/// The timings of a fault, each with the weight of its share of the time.
pub(crate) type TimingWeights = &'static [(Timing, u64)];

/// What a fault does to the requests that meet it, which decides when it is worth trying.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Impact {
    /// Errors come at once, so that many requests can meet the fault in a short time.
    FailsFast,
    /// Each request waits for a timeout.
    Hangs,
    /// The same, for a partition that drops packets. Another fault is much like it, and another partition rejects them.
    HangsLikeAnother,
    Restarts,
    /// Nothing waits for the service, so its faults mostly delay jobs.
    InBackground,
    /// It is unlikely to show anything that another fault does not.
    Slight,
    /// It is not known, because the user has named the fault.
    Named,
}

impl Impact {
    fn weights(self) -> TimingWeights {
        use Timing::{After, Contention, InJob, Inside, Reads, Retry, Writes};
        match self {
            Impact::FailsFast => &[(Writes, 4), (Reads, 3)],
            Impact::Hangs => &[(Writes, 2), (Reads, 1)],
            Impact::HangsLikeAnother => &[(Writes, 1), (Reads, 1)],
            Impact::Restarts => &[(After, 6), (Retry, 3), (Inside, 1)],
            Impact::InBackground => &[(Writes, 1), (After, 1)],
            Impact::Slight => &[(Writes, 1)],
            Impact::Named => {
                &[(Writes, 4), (Reads, 3), (After, 3), (Contention, 3), (Retry, 2), (Inside, 2), (InJob, 2)]
            }
        }
    }

    /// Whether a request that meets such a fault waits for a timeout.
    pub(crate) fn hangs(self) -> bool {
        matches!(self, Impact::Hangs | Impact::HangsLikeAnother)
    }
}

/// A fault to try.
#[derive(Clone, Debug)]
pub(crate) struct Candidate {
    /// What messages call it. Workers divide the faults among them in the order of these names.
    pub(crate) name: String,
    pub(crate) impact: Impact,
    pub(crate) weights: TimingWeights,
    /// The number of replicas of its service. Each has a fault like this one, and they divide its time among them.
    pub(crate) replicas: u64,
    /// Its node, or the server of its link with the replicas of that; none if that is not known.
    pub(crate) nodes: Vec<usize>,
    /// For a link: its client with the replicas of that.
    pub(crate) clients: Vec<usize>,
    /// Whether it restarts a node that calls nobody and is called, or one that the user has named.
    pub(crate) restarts_store: bool,
}

impl Candidate {
    pub(crate) fn new(name: String, impact: Impact) -> Self {
        Candidate {
            name,
            impact,
            weights: impact.weights(),
            replicas: 1,
            nodes: Vec::new(),
            clients: Vec::new(),
            restarts_store: false,
        }
    }

    /// What the verdict calls it if it was never tried. The two partitions of a link look alike in a repetition's line.
    pub(crate) fn name_if_untried(&self) -> String {
        if self.impact == Impact::HangsLikeAnother {
            format!("{} with dropped instead of rejected packets", self.name)
        } else {
            self.name.clone()
        }
    }
}
