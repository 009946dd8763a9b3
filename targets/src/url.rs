//! The target of `--url`: a service on this machine that is running already. It needs no sandbox, and gets no faults.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpStream};
use std::time::Duration;

use ordeal_core::{
    BoxFuture, Client, ClusterSpec, Launch, NodeSpec, Target, TargetError, URL_TARGET, Workload,
};
use ordeal_workloads::Service;
use ordeal_workloads::requests::NAME as REQUESTS;
use url::{Host, ParseError, Url};

use crate::config::Config;
use crate::entry::{Entry, Kind, OptionSpec};
use crate::names::not_served;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
const WRONG_PORT: &str = "its port must be a number from 1 to 65535";
const NOT_LOCAL: &str =
    "the test leaves records behind, so it only goes to this machine: localhost, 127.0.0.1 or [::1]";

/// It is not in the registry, because it is no system of its own.
pub static URL_ENTRY: Entry = Entry {
    name: URL_TARGET,
    about: "a service on this machine that is running already",
    default_workload: REQUESTS,
    default_nodes: 1,
    joining: None,
    nodes: 1..=1,
    bugs: &[],
    options: &[OptionSpec { name: URL_TARGET, about: "where it listens", default: "none" }],
    kind: Kind::Own(build),
};

struct RunningService {
    address: SocketAddr,
    url: String,
}

fn build(config: &Config) -> Result<Box<dyn Target>, TargetError> {
    let url = config.option(URL_TARGET).unwrap_or_default();
    Ok(Box::new(RunningService { address: running_service(url)?.0, url: url.to_owned() }))
}

/// Where the service of `--url` listens, and what all requests to it have.
///
/// # Errors
/// If it is not on this machine.
pub fn running_service(url: &str) -> Result<(SocketAddr, Service), TargetError> {
    let all = addresses(url).map_err(|why| TargetError::Unsupported(format!("--url {url}: {why}")))?;
    // A server on `localhost` may listen in only one of the two families.
    let listens = |address: &&SocketAddr| {
        all.len() == 1 || TcpStream::connect_timeout(address, CONNECT_TIMEOUT).is_ok()
    };
    Ok((*all.iter().find(listens).unwrap_or(&all[0]), service(url)?))
}

/// Its `Host` is as the user has written it, because a service may accept only one of its names.
fn service(url: &str) -> Result<Service, TargetError> {
    let authority = url.trim_start_matches("http://").trim_end_matches('/').to_owned();
    let service = Service::new(&[("Host".to_owned(), authority)].into(), BTreeMap::new());
    service.map_err(|error| TargetError::Unsupported(error.to_string()))
}

/// The addresses that a URL may mean. No name is looked up.
fn addresses(url: &str) -> Result<Vec<SocketAddr>, &'static str> {
    let rest =
        url.strip_prefix("http://").ok_or("it must begin with http://, as in http://localhost:8000")?;
    let authority = rest.strip_suffix('/').unwrap_or(rest);
    if authority.contains(['/', '\\', '?', '#', '@']) {
        return Err("give only the host and the port; paths and credentials belong in the file of requests");
    }
    let url = Url::parse(url).map_err(|error| match error {
        ParseError::InvalidPort => WRONG_PORT,
        _ => NOT_LOCAL,
    })?;
    let port = url.port_or_known_default().filter(|port| *port > 0).ok_or(WRONG_PORT)?;
    let ips: Vec<IpAddr> = match url.host() {
        Some(Host::Ipv4(ip)) if ip.is_loopback() => vec![ip.into()],
        Some(Host::Ipv6(ip)) if ip.is_loopback() => vec![ip.into()],
        Some(Host::Domain("localhost")) => vec![Ipv4Addr::LOCALHOST.into(), Ipv6Addr::LOCALHOST.into()],
        _ => return Err(NOT_LOCAL),
    };
    Ok(ips.into_iter().map(|ip| SocketAddr::new(ip, port)).collect())
}

impl Target for RunningService {
    fn name(&self) -> &str {
        URL_TARGET
    }

    fn workloads(&self) -> &[&'static str] {
        &[REQUESTS]
    }

    fn launch(&self, _node: &NodeSpec, _cluster: &ClusterSpec) -> Result<Option<Launch>, TargetError> {
        Ok(None)
    }

    fn ready<'a>(&'a self, _node: &'a NodeSpec) -> BoxFuture<'a, bool> {
        Box::pin(std::future::ready(true))
    }

    fn client(&self, workload: &str, _node: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        Err(not_served(URL_TARGET, workload, self.workloads()))
    }

    fn client_for(&self, workload: &dyn Workload, node: &NodeSpec) -> Result<Box<dyn Client>, TargetError> {
        let Some(client) = workload.http_client(self.address) else {
            return self.client(workload.name(), node);
        };
        Ok(service(&self.url)?.around(client))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_of_this_machine_are_accepted() {
        let first = |url| addresses(url).map(|all| all[0].to_string());
        assert_eq!(first("http://localhost:8000/").unwrap(), "127.0.0.1:8000");
        assert_eq!(first("http://127.0.0.2").unwrap(), "127.0.0.2:80");
        assert_eq!(first("http://[::1]:81").unwrap(), "[::1]:81");
        assert_eq!(first("http://[::1]").unwrap(), "[::1]:80");
        for url in [
            "http://example.invalid",
            "http://192.0.2.1:80",
            "http://0.0.0.0:80",
            "http://localhost.example.invalid",
            "http://localhost:80@example.invalid",
            "http://localhost:8000/api",
            "http://localhost:0",
            "https://localhost",
            "localhost:8000",
        ] {
            assert!(addresses(url).is_err(), "{url}");
        }
    }
}
