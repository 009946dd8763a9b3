//! The port of `--store`: it carries the connections of a running service to its store, through the gate.

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Mutex;
use std::time::Duration;

use ordeal_core::{Handling, Party, StorePort, StreamTap};
use ordeal_os::mutex::lock;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::tcp::{ReadHalf, WriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use crate::gate::Gate;

const BUFFER_BYTES: usize = 16 << 10;
const POLL: Duration = Duration::from_millis(1);

/// Listens on loopback. The future serves the port, and its connections end when it is dropped.
///
/// # Errors
/// If the port is taken.
pub async fn open_port(
    StorePort { port, store }: StorePort,
    gate: Gate,
) -> io::Result<impl Future<Output = ()>> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
    Ok(async move {
        let mut connections = JoinSet::new();
        loop {
            match listener.accept().await {
                Ok((caller, _)) => _ = connections.spawn(carry(caller, store.clone(), gate.clone())),
                Err(_) => tokio::time::sleep(POLL).await,
            }
            while connections.try_join_next().is_some() {}
        }
    })
}

/// An error ends the connection, which the service then sees as it would without Ordeal.
async fn carry(mut caller: TcpStream, store: Vec<SocketAddr>, gate: Gate) -> io::Result<()> {
    let mut callee = TcpStream::connect(&store[..]).await?;
    caller.set_nodelay(true)?;
    callee.set_nodelay(true)?;
    let tap = Mutex::new(gate.connection());
    let (from_caller, to_caller) = caller.split();
    let (from_callee, to_callee) = callee.split();
    tokio::try_join!(
        copy(Party::Caller, from_caller, to_callee, &tap),
        copy(Party::Callee, from_callee, to_caller, &tap)
    )
    .map(drop)
}

async fn copy(
    by: Party,
    mut from: ReadHalf<'_>,
    mut to: WriteHalf<'_>,
    tap: &Mutex<Box<dyn StreamTap>>,
) -> io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        let length = from.read(&mut buffer).await?;
        if length == 0 {
            return to.shutdown().await;
        }
        let handling = lock(tap).sent(by, &buffer[..length]);
        while handling == Handling::Hold && lock(tap).stays_held() {
            tokio::time::sleep(POLL).await;
        }
        to.write_all(&buffer[..length]).await?;
    }
}
