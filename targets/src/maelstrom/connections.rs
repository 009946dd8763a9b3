//! TCP connections that carry lines between relays, clients and services.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::fd::AsRawFd;
use std::sync::mpsc::{Sender, SyncSender, sync_channel};
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::sys::socket::{MsgFlags, recv, setsockopt, sockopt};

/// A message that is not acknowledged within this time is lost.
const LOST_AFTER: Duration = Duration::from_secs(1);
/// The pause after a connection that could not be accepted.
const RETRY_PAUSE: Duration = Duration::from_millis(10);
/// How many messages can wait for a connection.
const QUEUE_MAX: usize = 10_000;

/// Sends lines to one address.
#[derive(Clone)]
pub(super) struct Link(SyncSender<(Instant, String)>);

impl Link {
    pub(super) fn send(&self, line: String) {
        // A full queue loses messages, as a network does.
        let _ = self.0.try_send((Instant::now(), line));
    }
}

/// Starts a thread that sends lines to an address after a delay, and forwards what comes back.
pub(super) fn link(to: SocketAddr, delay: Duration, back: Option<Sender<String>>) -> Link {
    let (sender, lines) = sync_channel::<(Instant, String)>(QUEUE_MAX);
    std::thread::spawn(move || {
        let mut connection: Option<TcpStream> = None;
        while let Ok((sent, line)) = lines.recv() {
            std::thread::sleep(delay.saturating_sub(sent.elapsed()));
            // The other end may have restarted; a line sent to the old one would be lost although the network works.
            connection = connection.filter(is_open);
            if connection.is_none() {
                connection = connect(to, back.clone());
            }
            match connection.as_mut().map(|stream| stream.write_all(line.as_bytes())) {
                Some(Ok(())) => {}
                Some(Err(_)) => connection = None,
                // Lines that have waited in the meantime are lost as well.
                None => lines.try_iter().for_each(drop),
            }
        }
    });
    Link(sender)
}

/// Whether the other end has not closed the connection. Consumes no data and does not change the socket's mode, because
/// another thread may be reading from it.
fn is_open(stream: &TcpStream) -> bool {
    let flags = MsgFlags::MSG_PEEK | MsgFlags::MSG_DONTWAIT;
    matches!(recv(stream.as_raw_fd(), &mut [0], flags), Ok(1..) | Err(Errno::EAGAIN))
}

/// The complete lines of a connection. A last line that was cut off is dropped.
pub(super) fn whole_lines(stream: impl Read) -> impl Iterator<Item = String> {
    let mut stream = BufReader::new(stream);
    std::iter::from_fn(move || {
        let mut line = String::new();
        stream.read_line(&mut line).ok()?;
        line.ends_with('\n').then_some(line)
    })
}

fn connect(to: SocketAddr, back: Option<Sender<String>>) -> Option<TcpStream> {
    let stream = TcpStream::connect_timeout(&to, LOST_AFTER).ok()?;
    stream.set_nodelay(true).ok()?;
    stream.set_write_timeout(Some(LOST_AFTER)).ok()?;
    setsockopt(&stream, sockopt::TcpUserTimeout, &(LOST_AFTER.as_millis() as u32)).ok()?;
    // Otherwise, the first line after the loss of the other machine would be lost, however late it is sent.
    setsockopt(&stream, sockopt::KeepAlive, &true).ok()?;
    if let Some(back) = back {
        let answers = stream.try_clone().ok()?;
        let pass_on = move || whole_lines(answers).map_while(|line| back.send(line).ok()).for_each(drop);
        std::thread::Builder::new().spawn(pass_on).ok()?;
    }
    Some(stream)
}

/// Serves each connection in a thread of its own, until `goes_on` is false when a connection arrives.
pub(super) fn serve_each(
    listener: &TcpListener,
    goes_on: impl Fn() -> bool,
    serve: impl Fn(&TcpStream) + Clone + Send + 'static,
) {
    // Connections inherit this, so that those of a lost machine end, and their threads too.
    let _ = setsockopt(listener, sockopt::KeepAlive, &true);
    for stream in listener.incoming().take_while(|_| goes_on()) {
        let serve = serve.clone();
        let start = |stream: TcpStream| std::thread::Builder::new().spawn(move || serve(&stream)).map(drop);
        // Without free file descriptors or threads, nobody can connect until there are some again.
        if stream.and_then(start).is_err() {
            std::thread::sleep(RETRY_PAUSE);
        }
    }
}
