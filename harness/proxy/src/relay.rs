//! Passes connections on to nodes, byte for byte.
//!
//! Without a [`Handler`], bytes are only copied. With one, each request of plain HTTP/1 goes through it. Everything else,
//! such as TLS, a database's protocol or what cannot be parsed, is copied past a [`Tap`]. The proxy knows nothing of test
//! suites: a listener may be in any network, and so may the other end of its [`Route`].

mod exchange;
mod http;
mod message;
mod route;
mod tunnel;
mod udp;
mod wire;

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;
use tokio::time::sleep;

pub use self::exchange::{Answer, Ending, Exchange, NoAnswer};
pub use self::http::{Caller, Handler};
pub use self::message::Message;
pub use self::message::is_request;
pub use self::route::{OpenSocket, Route};
pub use self::tunnel::{Side, Tap};
use self::wire::Wire;

/// The pause after a failure to accept, such as too many open files.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

/// A port on `localhost`, and where it leads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Published {
    /// The port.
    pub port: u16,
    /// A connection goes to the first of these that accepts it.
    pub to: Vec<SocketAddr>,
    /// The node of the first.
    pub node: usize,
}

/// The ports are open as long as this lives.
pub struct Proxy {
    listeners: JoinSet<()>,
    handler: Option<Arc<dyn Handler>>,
}

impl Proxy {
    /// Opens the ports. Must be called in a runtime.
    ///
    /// # Errors
    /// If one cannot be opened for IPv4.
    pub fn start(ports: &[Published], handler: Option<&Arc<dyn Handler>>) -> io::Result<Proxy> {
        let mut proxy = Proxy { listeners: JoinSet::new(), handler: handler.cloned() };
        for &Published { port, ref to, node } in ports {
            let listen = |ip: IpAddr| std::net::TcpListener::bind((ip, port));
            let v4 = listen(Ipv4Addr::LOCALHOST.into())
                .map_err(|e| io::Error::new(e.kind(), format!("cannot publish port {port}: {e}")))?;
            // The kernel may lack IPv6.
            for listener in [v4].into_iter().chain(listen(Ipv6Addr::LOCALHOST.into())) {
                proxy.add(listener, Route { port, node, to: to.clone(), open: None })?;
            }
        }
        Ok(proxy)
    }

    /// Passes the datagrams of a socket on to a node.
    ///
    /// # Errors
    /// If the runtime cannot watch it.
    pub fn add_udp(&mut self, socket: std::net::UdpSocket, to: SocketAddr) -> io::Result<()> {
        socket.set_nonblocking(true)?;
        let relay = udp::relay(tokio::net::UdpSocket::from_std(socket)?, to);
        self.listeners.spawn(async { drop(relay.await) });
        Ok(())
    }

    /// Serves another listener.
    ///
    /// # Errors
    /// If the runtime cannot watch it.
    pub fn add(&mut self, listener: std::net::TcpListener, route: Route) -> io::Result<()> {
        listener.set_nonblocking(true)?;
        self.listeners.spawn(accept(TcpListener::from_std(listener)?, Arc::new(route), self.handler.clone()));
        Ok(())
    }
}

async fn accept(listener: TcpListener, route: Arc<Route>, handler: Option<Arc<dyn Handler>>) {
    loop {
        match listener.accept().await {
            Ok((client, _)) => drop(tokio::spawn(serve(client, Arc::clone(&route), handler.clone()))),
            Err(_) => sleep(ACCEPT_PAUSE).await,
        }
    }
}

async fn serve(client: TcpStream, route: Arc<Route>, handler: Option<Arc<dyn Handler>>) {
    let Some(handler) = handler else {
        return tunnel::copy(Wire::new(client), route.connect().await, None).await;
    };
    let (Ok(from), Ok(to)) = (client.peer_addr(), client.local_addr()) else { return };
    let caller = Caller { from, to, waited: Duration::ZERO };
    http::serve(Wire::new(client), caller, route, &*handler).await;
}

#[cfg(test)]
mod tests;
