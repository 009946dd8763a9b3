//! Network links: the disturbances that faults can set on them.

use serde::{Deserialize, Serialize};

/// One end of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum End {
    /// A node, by its index.
    Node(usize),
    /// The harness's clients.
    Clients,
}

/// The distribution of delays around their mean.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Distribution {
    /// Uniform between mean minus jitter and mean plus jitter.
    #[default]
    Uniform,
    /// A normal distribution with the jitter as its standard deviation, cut off at zero.
    Normal,
    /// Mostly just above mean minus jitter, but occasionally many times the jitter: the long tail of a congested
    /// network.
    Pareto,
}

/// The disturbances of one directed link. The default has none.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LinkRule {
    /// Drops every packet.
    pub cut: bool,
    /// The mean delay of a packet, in microseconds.
    pub delay_us: u64,
    /// The jitter of the delay, in microseconds.
    pub jitter_us: u64,
    /// The distribution of the delay.
    pub distribution: Distribution,
    /// The share of packets that are lost, from 0 to 1.
    pub loss: f64,
    /// The share of packets that arrive twice.
    pub duplicate: f64,
    /// The share of packets that are sent without delay and so overtake earlier ones. All others wait at least
    /// [`LinkRule::reorder_us`].
    pub reorder: f64,
    /// The minimum delay of all other packets while `reorder` is set, in microseconds.
    pub reorder_us: u64,
    /// The share of packets with a flipped bit.
    pub corrupt: f64,
    /// Whether the checksum is adjusted, so that the flipped bit reaches the application. Otherwise, the receiver's
    /// kernel drops the packet.
    pub corrupt_undetected: bool,
    /// The highest rate in bits per second. Packets that would queue for more than 200 ms are dropped.
    pub rate_bps: Option<u64>,
    /// The time in microseconds over which the rate grows from a hundredth to its full value, like a slow start. 0:
    /// full rate at once.
    pub ramp_us: u64,
    /// The link alternates between down and up, each for this time in microseconds, starting with down.
    pub flap_us: Option<u64>,
    /// The share of TCP segments with data that are replaced by a reset to both ends.
    pub reset: f64,
}

/// Packet counters of one directed link since the start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LinkCounters {
    /// Packets received.
    pub packets: u64,
    /// Packets dropped, for any reason.
    pub dropped: u64,
    /// Packets delayed.
    pub delayed: u64,
    /// Additional copies sent.
    pub duplicated: u64,
    /// Packets with a flipped bit.
    pub corrupted: u64,
    /// Segments replaced by resets.
    pub reset: u64,
}
