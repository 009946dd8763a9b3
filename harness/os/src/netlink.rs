//! Requests to the kernel, after netlink(7). Written by hand, because the crate for it has forty dependencies and frequent
//! breaking changes.

use std::os::fd::{AsRawFd, OwnedFd};

use nix::errno::Errno;
use nix::sys::socket::{
    AddressFamily, MsgFlags, NetlinkAddr, SockFlag, SockProtocol, SockType, connect, recv, send, socket,
};

// The `libc` crate gives these another width than messages have.
const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
const NLM_F_REQUEST: u16 = 0x001;
const NLM_F_ACK: u16 = 0x004;
/// Replaces the object if it exists.
pub const NLM_F_REPLACE: u16 = 0x100;
/// Fails if the object exists.
pub const NLM_F_EXCL: u16 = 0x200;
/// Asks for all objects.
pub const NLM_F_DUMP: u16 = 0x300;
/// Creates the object if it does not exist.
pub const NLM_F_CREATE: u16 = 0x400;

const HEADER_BYTES: usize = 16;

/// A request under construction.
#[must_use]
pub struct Message(Vec<u8>);

impl Message {
    /// A request without a body.
    pub fn new(kind: u16, flags: u16) -> Self {
        let mut bytes = vec![0; HEADER_BYTES];
        bytes[4..6].copy_from_slice(&kind.to_ne_bytes());
        bytes[6..8].copy_from_slice(&(NLM_F_REQUEST | NLM_F_ACK | flags).to_ne_bytes());
        Message(bytes)
    }

    /// Appends a part of the body.
    pub fn bytes(mut self, body: &[u8]) -> Self {
        self.0.extend_from_slice(body);
        self
    }

    /// Appends an attribute.
    pub fn attribute(mut self, kind: u16, data: &[u8]) -> Self {
        self.0.extend_from_slice(&(4 + data.len() as u16).to_ne_bytes());
        self.0.extend_from_slice(&kind.to_ne_bytes());
        self.0.extend_from_slice(data);
        self.0.resize(self.0.len().next_multiple_of(4), 0);
        self
    }

    /// Appends an attribute that is text.
    pub fn name(self, kind: u16, name: &str) -> Self {
        self.attribute(kind, &[name.as_bytes(), &[0]].concat())
    }

    /// Appends an attribute that contains what `fill` appends.
    pub fn nested(mut self, kind: u16, fill: impl FnOnce(Self) -> Self) -> Self {
        let at = self.0.len();
        self.0.extend_from_slice(&[0; 4]);
        self = fill(self);
        let length = (self.0.len() - at) as u16;
        self.0[at..at + 2].copy_from_slice(&length.to_ne_bytes());
        self.0[at + 2..at + 4].copy_from_slice(&kind.to_ne_bytes());
        self
    }
}

/// A netlink socket of the network namespace in which it was opened.
pub struct Socket(OwnedFd);

impl Socket {
    /// Opens one for this part of the kernel.
    ///
    /// # Errors
    /// The kernel's.
    pub fn open(protocol: SockProtocol) -> nix::Result<Self> {
        let socket = socket(AddressFamily::Netlink, SockType::Raw, SockFlag::SOCK_CLOEXEC, protocol)?;
        connect(socket.as_raw_fd(), &NetlinkAddr::new(0, 0))?;
        Ok(Socket(socket))
    }

    /// Sends a request for a change, and waits until it is made.
    ///
    /// # Errors
    /// The kernel's.
    pub fn ask(&self, message: Message) -> nix::Result<()> {
        self.exchange(message).map(drop)
    }

    /// Sends a request for data, and returns the beginning of the reply, without its header.
    ///
    /// # Errors
    /// The kernel's.
    pub fn get(self, message: Message) -> nix::Result<Vec<u8>> {
        self.exchange(message)
    }

    fn exchange(&self, Message(mut bytes): Message) -> nix::Result<Vec<u8>> {
        let length = bytes.len() as u32;
        bytes[0..4].copy_from_slice(&length.to_ne_bytes());
        send(self.0.as_raw_fd(), &bytes, MsgFlags::empty())?;
        let mut answer = [0; 4096];
        let length = recv(self.0.as_raw_fd(), &mut answer, MsgFlags::empty())?;
        let body = answer.get(HEADER_BYTES..length).unwrap_or_default();
        let code = i32::from_ne_bytes(*body.first_chunk().ok_or(Errno::EBADMSG)?);
        match u16::from_ne_bytes([answer[4], answer[5]]) {
            NLMSG_ERROR | NLMSG_DONE if code < 0 => Err(Errno::from_raw(-code)),
            _ => Ok(body.to_vec()),
        }
    }
}
