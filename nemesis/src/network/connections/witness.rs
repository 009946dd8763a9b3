//! A TCP connection of the harness, on which a probe observes what a rule does.
//!
//! It gets a copy of the rule for its own port, so that it uses up none of the hits that are meant for the system.

use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::time::{Duration, Instant};

use nix::poll::PollFlags;
use ordeal_core::speed::in_real_time;
use ordeal_core::{ConnectionFailure, ConnectionRule};

use super::table;
use crate::fault::in_force::{InForce, add, delay_us_max, only_delays};
use crate::fault::link_ends::{Link, Links};
use crate::network::link::segments::{joined, wait};
use crate::network::sockets::Sockets;

/// The length of its requests and responses.
const MESSAGE_BYTES: usize = 1_000;
/// The longest wait for something that must arrive, on a busy machine; and for something that other faults may drop.
const TIMEOUT: Duration = Duration::from_secs(5);
const DISTURBED_TIMEOUT: Duration = Duration::from_millis(600);

/// A link, and what other faults do to it in both directions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Route {
    pub(super) is_cut: bool,
    pub(super) is_disturbed: bool,
    timeout: Duration,
    pub(super) link: Link,
}

impl Route {
    pub(super) fn over(link: Link, in_force: &InForce) -> Self {
        let others = add(&in_force.all(link), &in_force.all((link.1, link.0)));
        let is_disturbed = !only_delays(&others);
        let timeout = in_real_time(if is_disturbed { DISTURBED_TIMEOUT } else { TIMEOUT });
        Route {
            is_cut: others.cut,
            is_disturbed,
            timeout: timeout + 2 * Duration::from_micros(delay_us_max(&others)),
            link,
        }
    }

    /// The one that other faults affect least.
    pub(super) fn best(links: &Links, in_force: &InForce) -> Option<Self> {
        links.iter().map(|&link| Route::over(link, in_force)).min()
    }
}

/// What an end has read.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Received {
    bytes: usize,
    is_reset: bool,
}

const NOTHING: Received = Received { bytes: 0, is_reset: false };
const MESSAGE: Received = Received { bytes: MESSAGE_BYTES, is_reset: false };
const RESET: Received = Received { bytes: 0, is_reset: true };

/// The copy of a rule for the witnesses on these sockets.
pub(super) fn copy_of(rule: &ConnectionRule, sockets: &Sockets) -> ConnectionRule {
    let failure = match rule.failure {
        ConnectionFailure::EndAfter(bytes) => {
            ConnectionFailure::EndAfter(bytes.min(MESSAGE_BYTES as u32 - 1))
        }
        other => other,
    };
    let times = (failure == ConnectionFailure::Hold).then_some(1);
    ConnectionRule { failure, port: Some(sockets.port()), share: 1.0, times, openers: None, ..rule.clone() }
}

pub(super) struct Witness {
    opener: TcpStream,
    acceptor: TcpStream,
    pub(super) route: Route,
    message: Vec<u8>,
}

impl Witness {
    /// Opens a connection whose requests match the rule.
    pub(super) fn open(sockets: &Sockets, route: Route, rule: &ConnectionRule) -> Result<Self, String> {
        let (opener, acceptor) = joined(sockets, route.link, route.timeout)?;
        let mut message = rule.request.clone().unwrap_or_default().into_bytes();
        message.resize(MESSAGE_BYTES, b'.');
        Ok(Witness { opener, acceptor, route, message })
    }

    /// Checks that the kernel's table has it. A table that has no sockets would confirm anything.
    pub(super) fn is_listed(&self, sockets: &Sockets) -> Result<(), String> {
        let addresses = self.opener.local_addr().and_then(|own| Ok((own, self.opener.peer_addr()?)));
        let (own, peer) = addresses.map_err(|e| e.to_string())?;
        let end = self.route.link.0;
        let found = sockets
            .namespaces
            .inside(end, || table::received_bytes(own, peer, sockets.interface(end).index))?;
        found
            .map(drop)
            .ok_or_else(|| "the kernel does not list TCP sockets: try `sudo modprobe tcp_diag`".to_owned())
    }

    /// Checks that this rule, which was added after the connection was opened, has its effect.
    pub(super) fn suffers(&self, sockets: &Sockets, rule: &ConnectionRule) -> Result<(), String> {
        let [at_opener, at_acceptor] = match rule.failure {
            ConnectionFailure::End => [RESET; 2],
            ConnectionFailure::EndAfter(bytes) => {
                self.send(&self.opener)?;
                [RESET, Received { bytes: bytes as usize, ..RESET }]
            }
            ConnectionFailure::Silence | ConnectionFailure::Hold => {
                self.send(&self.opener).map(|()| [NOTHING; 2])?
            }
            ConnectionFailure::LoseResponse { is_silent } => {
                self.delivers_a_request()?;
                self.send(&self.acceptor)?;
                [if is_silent { NOTHING } else { RESET }; 2]
            }
        };
        if !matches!(rule.failure, ConnectionFailure::EndAfter(_)) {
            // New connections work. And what has not arrived before their data, which was sent later, is not just late.
            Witness::open(sockets, self.route, rule)?.delivers_a_request()?;
        }
        self.expect(&self.opener, at_opener)?;
        self.expect(&self.acceptor, at_acceptor)
    }

    /// Checks what follows when the rule that it has suffered is removed. Other faults may have reset it meanwhile.
    pub(super) fn is_let_go(&self, failure: ConnectionFailure) -> Result<(), String> {
        let is_stuck = match failure {
            ConnectionFailure::Hold => receive(&self.acceptor, self.route.timeout) == NOTHING,
            ConnectionFailure::Silence => {
                self.send(&self.acceptor).is_ok() && !receive(&self.acceptor, self.route.timeout).is_reset
            }
            _ => false,
        };
        if is_stuck { Err("the probe's connection is still stalled".to_owned()) } else { Ok(()) }
    }

    /// Checks that a request and its response arrive.
    pub(super) fn works(&self) -> Result<(), String> {
        self.delivers_a_request()?;
        self.send(&self.acceptor)?;
        self.expect(&self.opener, MESSAGE)
    }

    fn delivers_a_request(&self) -> Result<(), String> {
        self.send(&self.opener)?;
        self.expect(&self.acceptor, MESSAGE)
    }

    fn send(&self, mut end: &TcpStream) -> Result<(), String> {
        end.write_all(&self.message).map_err(|e| format!("the probe cannot send: {e}"))
    }

    fn expect(&self, end: &TcpStream, expected: Received) -> Result<(), String> {
        let received = receive(end, if expected == NOTHING { Duration::ZERO } else { self.route.timeout });
        let text = |Received { bytes, is_reset }| {
            format!("{bytes} bytes{}", if is_reset { " and a reset" } else { "" })
        };
        match received == expected {
            true => Ok(()),
            false => {
                Err(format!("the probe's connection got {} instead of {}", text(received), text(expected)))
            }
        }
    }
}

/// Reads until a message is complete, the connection ends, or the time is over.
fn receive(mut end: &TcpStream, timeout: Duration) -> Received {
    let deadline = Instant::now() + timeout;
    let mut received = NOTHING;
    while received.bytes < MESSAGE_BYTES && !received.is_reset && wait(end, PollFlags::POLLIN, deadline) {
        match end.read(&mut [0; MESSAGE_BYTES]) {
            Ok(0) => break,
            Ok(bytes) => received.bytes += bytes,
            Err(e) => received.is_reset = e.kind() != ErrorKind::WouldBlock,
        }
    }
    received
}
