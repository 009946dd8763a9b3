//! The switch's thread: receives frames from the ports, applies the link's rules to each, and forwards it.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::libc;
use nix::sys::epoll::{Epoll, EpollCreateFlags, EpollEvent, EpollFlags, EpollTimeout};
use nix::sys::eventfd::EventFd;
use nix::sys::time::TimeSpec;
use nix::sys::timerfd::{ClockId, Expiration, TimerFd, TimerFlags, TimerSetTimeFlags};
use ordeal_core::Rng;

use super::capture::Capture;
use super::connection::Outgoing;
use super::frame::{Destination, Segment, destination, is_housekeeping};
use super::lane::{Carries, Change, Fate, Lane};
use super::links::{Link, Links};
use super::port::Port;
use super::ring::SLOT_BYTES;
use super::rules::Effects;

/// The maximum number of frames to take from one port before the next has its turn.
const BATCH: usize = 64;
/// The maximum memory for delayed frames. Further ones are dropped.
const WAITING_BYTES_MAX: usize = 256 << 20;
/// The epoll data of the timer, the request to stop, and frames of connections. That of a port is its index.
const TIMER: u64 = u64::MAX;
const STOP: u64 = u64::MAX - 1;
const OUTGOING: u64 = u64::MAX - 2;

/// A delayed frame. Frames that are due at the same moment are sent in the order of their arrival.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct DelayedFrame {
    due: Instant,
    number: u64,
    link: usize,
    to: usize,
    frame: Vec<u8>,
}

/// A directed link: its state, and its rules as of `version`.
#[derive(Debug)]
struct LinkState {
    lane: Lane,
    version: u64,
    effects: Effects,
}

impl LinkState {
    /// Called for every packet, so that a rule applies as soon as it is set.
    fn refresh(&mut self, link: &Link) {
        if let Some(newer) = link.newer_than(self.version) {
            (self.version, self.effects) = newer;
        }
    }
}

/// The state of the switch's thread.
#[derive(Debug)]
pub(super) struct Forwarder {
    ports: Vec<Port>,
    links: Arc<Links>,
    known: Vec<LinkState>,
    waiting: BinaryHeap<Reverse<DelayedFrame>>,
    waiting_bytes: usize,
    number: u64,
    capture: Option<Capture>,
    epoll: Epoll,
    /// Not subject to timer slack, unlike the timeout of epoll.
    timer: TimerFd,
    /// When the timer expires, if it is set.
    timer_due: Option<Instant>,
}

impl Forwarder {
    /// A switch with these ports, the last of which is the clients'. It ends when `stop` is written to.
    pub(super) fn new(
        ports: Vec<Port>,
        links: Arc<Links>,
        seed: u64,
        capture: Option<Capture>,
        stop: &EventFd,
    ) -> nix::Result<Self> {
        let epoll = Epoll::new(EpollCreateFlags::EPOLL_CLOEXEC)?;
        for (number, port) in ports.iter().enumerate() {
            epoll.add(port, EpollEvent::new(EpollFlags::EPOLLIN, number as u64))?;
        }
        let timer =
            TimerFd::new(ClockId::CLOCK_MONOTONIC, TimerFlags::TFD_CLOEXEC | TimerFlags::TFD_NONBLOCK)?;
        epoll.add(&timer, EpollEvent::new(EpollFlags::EPOLLIN | EpollFlags::EPOLLET, TIMER))?;
        epoll.add(stop, EpollEvent::new(EpollFlags::EPOLLIN, STOP))?;
        epoll
            .add(&links.has_outgoing, EpollEvent::new(EpollFlags::EPOLLIN | EpollFlags::EPOLLET, OUTGOING))?;
        let pairs = (0..ports.len()).flat_map(|from| (0..ports.len()).map(move |to| (from, to)));
        let known = pairs.map(|(from, to)| LinkState {
            lane: Lane::new(Rng::fork(seed, &format!("{from}-{to}"))),
            version: 0,
            effects: Effects::default(),
        });
        Ok(Forwarder {
            known: known.collect(),
            ports,
            links,
            waiting: BinaryHeap::new(),
            waiting_bytes: 0,
            number: 0,
            capture,
            epoll,
            timer,
            timer_due: None,
        })
    }

    /// Forwards frames until it is stopped.
    pub(super) fn run(mut self) {
        go_first();
        let mut buffer = [0; SLOT_BYTES];
        let mut events = [EpollEvent::empty(); 64];
        loop {
            let ready = match self.epoll.wait(&mut events, EpollTimeout::NONE) {
                Ok(ready) => ready,
                Err(Errno::EINTR) => 0,
                Err(errno) => {
                    tracing::error!(%errno, "the switch cannot wait for packets; no more will pass");
                    return;
                }
            };
            for event in &events[..ready] {
                self.send_due();
                match event.data() {
                    STOP => return self.tell_overruns(),
                    TIMER => self.timer_due = None,
                    OUTGOING => {
                        let outbox = self.links.connections().map(|mut it| std::mem::take(&mut it.outbox));
                        self.send_for_connections(outbox.unwrap_or_default());
                    }
                    port => self.drain(port as usize, &mut buffer),
                }
            }
            self.send_due();
            self.set_timer();
        }
    }

    fn drain(&mut self, from: usize, buffer: &mut [u8; SLOT_BYTES]) {
        for _ in 0..BATCH {
            let Some(frame) = self.ports[from].receive(buffer) else {
                return;
            };
            if let Some(capture) = &mut self.capture {
                capture.take(frame);
            }
            let ruled = !is_housekeeping(frame);
            match destination(frame) {
                Destination::Everyone => {
                    for to in (0..self.ports.len()).filter(|&to| to != from) {
                        self.pass(from, to, frame, ruled);
                    }
                }
                Destination::Port(number) => match self.links.port(number) {
                    Some(to) if to != from => self.pass(from, to, frame, ruled),
                    _ => {}
                },
                Destination::Nobody => {}
            }
        }
    }

    /// Sends a frame over a link. `ruled`: the link's rules apply to it.
    fn pass(&mut self, from: usize, to: usize, frame: &[u8], ruled: bool) {
        if !ruled {
            self.ports[to].send(frame);
            return;
        }
        let index = self.links.index(from, to);
        if self.connection_lets_pass(from, to, frame) {
            self.obey(index, from, to, frame);
        }
        // Incremented last, so that the other counters include every packet counted here.
        self.links.link(index).tally.packets.add();
    }

    /// Applies the rules for connections to a frame.
    fn connection_lets_pass(&mut self, from: usize, to: usize, frame: &[u8]) -> bool {
        let Some(mut connections) = self.links.connections() else { return true };
        let passes = connections.lets_pass((self.links.end(from), self.links.end(to)), frame);
        let outbox = std::mem::take(&mut connections.outbox);
        drop(connections);
        self.send_for_connections(outbox);
        passes
    }

    fn send_for_connections(&mut self, outbox: Vec<Outgoing>) {
        for Outgoing { link, frame, is_forged } in outbox {
            let [from, to] = [link.0, link.1].map(|end| self.links.port_of(end));
            let index = self.links.index(from, to);
            if is_forged {
                self.known[index].refresh(self.links.link(index));
                let delay_us = self.known[index].effects.on(&frame).map_or(0, |rule| rule.delay_us);
                let now = Instant::now();
                self.send_at(now + Duration::from_micros(delay_us), now, index, to, &frame);
            } else {
                self.obey(index, from, to, &frame);
            }
        }
    }

    /// Applies the link's rules to a frame.
    fn obey(&mut self, index: usize, from: usize, to: usize, frame: &[u8]) {
        let (known, link) = (&mut self.known[index], self.links.link(index));
        known.refresh(link);
        let Some(rule) = known.effects.on(frame) else {
            if !self.ports[to].send(frame) {
                link.tally.dropped.add();
            }
            return;
        };
        let segment = if rule.touches_payload() { Segment::find(frame) } else { None };
        let stream = segment.as_ref().is_some_and(|segment| segment.is_stream(frame));
        let carries = Carries { payload: segment.is_some(), stream };
        let now = Instant::now();
        let Fate::Sent { change, due, copy_due } = known.lane.judge(rule, now, frame.len(), carries) else {
            link.tally.dropped.add();
            return;
        };
        let changed =
            change.zip(segment).map(|(change, segment)| self.change(index, from, frame, change, &segment));
        let frame = changed.as_deref().unwrap_or(frame);
        self.send_at(due, now, index, to, frame);
        if let Some(due) = copy_due {
            self.links.link(index).tally.duplicated.add();
            self.send_at(due, now, index, to, frame);
        }
    }

    /// The frame that is delivered in place of this one.
    fn change(&self, index: usize, from: usize, frame: &[u8], change: Change, segment: &Segment) -> Vec<u8> {
        let tally = &self.links.link(index).tally;
        match change {
            Change::Reset => {
                let [to_receiver, to_sender] = segment.resets(frame);
                tally.reset.add();
                tally.dropped.add();
                // Not delayed: the sender expects no other packet before it.
                self.ports[from].send(&to_sender);
                to_receiver
            }
            Change::Flip { undetected, die } => {
                tally.corrupted.add();
                let mut flipped = frame.to_vec();
                segment.flip(&mut flipped, die, undetected);
                flipped
            }
        }
    }

    fn send_at(&mut self, due: Instant, now: Instant, link: usize, to: usize, frame: &[u8]) {
        let tally = &self.links.link(link).tally;
        if due <= now {
            if !self.ports[to].send(frame) {
                tally.dropped.add();
            }
        } else if self.waiting_bytes + frame.len() > WAITING_BYTES_MAX {
            tally.dropped.add();
        } else {
            tally.delayed.add();
            self.waiting_bytes += frame.len();
            self.number += 1;
            let frame = frame.to_vec();
            self.waiting.push(Reverse(DelayedFrame { due, number: self.number, link, to, frame }));
        }
    }

    fn send_due(&mut self) {
        if self.waiting.is_empty() {
            return;
        }
        let now = Instant::now();
        while self.waiting.peek().is_some_and(|Reverse(first)| first.due <= now) {
            let Some(Reverse(first)) = self.waiting.pop() else {
                return;
            };
            self.waiting_bytes -= first.frame.len();
            if !self.ports[first.to].send(&first.frame) {
                self.links.link(first.link).tally.dropped.add();
            }
        }
    }

    fn set_timer(&mut self) {
        let due = self.waiting.peek().map(|Reverse(first)| first.due);
        if due.is_none() || due == self.timer_due {
            return;
        }
        self.timer_due = due;
        // Zero would disable the timer.
        let rest = due.map_or(Duration::ZERO, |due| due.saturating_duration_since(Instant::now()));
        let once = Expiration::OneShot(TimeSpec::from(rest.max(Duration::from_nanos(1))));
        if let Err(errno) = self.timer.set(once, TimerSetTimeFlags::empty()) {
            tracing::error!(%errno, "the switch cannot set its timer; delayed packets will be late");
        }
    }

    fn tell_overruns(&self) {
        let packets: u32 = self.ports.iter().map(|port| port.overruns().unwrap_or(0)).sum();
        if packets > 0 {
            tracing::warn!(packets, "packets were lost because the switch was too slow");
        }
    }
}

/// Raises the priority of this thread, for which every packet waits, if the kernel allows it (for root).
fn go_first() {
    const CALLING_THREAD: libc::id_t = 0;
    const NICE: libc::c_int = -10;
    // SAFETY: the call takes no pointers.
    let _ = unsafe { libc::setpriority(libc::PRIO_PROCESS, CALLING_THREAD, NICE) };
}
