//! What a manifest says about all HTTP requests to its nodes: their headers, and where a redirect may lead.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use hyper::Uri;
use hyper::header::{HOST, HeaderMap, HeaderName, HeaderValue};
use ordeal_core::{Client, Op};

use crate::load::typed_op::client_with;

tokio::task_local! {
    static CURRENT: Arc<Service>;
}

/// The nodes of a run, as their HTTP clients see them.
pub struct Service {
    pub(super) headers: HeaderMap,
    /// By each name, and by the address as a string.
    hosts: BTreeMap<String, IpAddr>,
}

/// A header that HTTP does not allow. The message leaves out its value, which may be a secret.
#[derive(Debug, thiserror::Error)]
#[error("`headers`: the name or the value of `{0}` has a character that HTTP does not allow")]
pub struct BadHeader(String);

impl Service {
    /// # Errors
    /// If a header cannot be sent.
    pub fn new(
        headers: &BTreeMap<String, String>,
        hosts: BTreeMap<String, IpAddr>,
    ) -> Result<Self, BadHeader> {
        let parse = |(name, value): (&String, &String)| {
            let header = HeaderName::try_from(name).ok().zip(HeaderValue::try_from(value).ok());
            header.ok_or_else(|| BadHeader(name.clone()))
        };
        Ok(Service { headers: headers.iter().map(parse).collect::<Result<_, _>>()?, hosts })
    }

    /// Applies it to the requests of this work.
    pub async fn during<T>(self: Arc<Self>, work: impl Future<Output = T>) -> T {
        CURRENT.scope(self, work).await
    }

    /// Applies it to all requests of this client.
    pub fn around(self, client: Box<dyn Client>) -> Box<dyn Client> {
        client_with((Arc::new(self), client), |(service, client), op: &Op| {
            Box::pin(Arc::clone(service).during(client.invoke(op)))
        })
    }

    pub(super) fn current() -> Option<Arc<Self>> {
        CURRENT.try_with(Arc::clone).ok()
    }

    /// The address and path to which a `Location` from the node at `from` leads; `None` unless that is a node, without TLS.
    pub(super) fn resolve(&self, from: SocketAddr, location: &str) -> Option<(SocketAddr, String)> {
        let uri = Uri::try_from(location).ok().filter(|_| !location.starts_with("//"))?;
        let path = uri.path_and_query()?.to_string();
        let Some(authority) = uri.authority() else { return Some((from, path)) };
        if uri.scheme_str() != Some("http") {
            return None;
        }
        // A framework builds its redirects from that header.
        if self.headers.get(HOST).is_some_and(|host| host == authority.as_str()) {
            return Some((from, path));
        }
        let ip = self.hosts.get(&authority.host().to_lowercase())?;
        Some((SocketAddr::new(*ip, authority.port_u16().unwrap_or(80)), path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_only_leads_to_a_node() {
        let n2: IpAddr = "10.78.0.2".parse().unwrap();
        let hosts = ["n2", "10.78.0.2"].map(|host| (host.to_owned(), n2));
        let service = Service::new(&[("Host".to_owned(), "shop".to_owned())].into(), hosts.into()).unwrap();
        for (location, goal) in [
            ("/a/?b=1", Some("10.78.0.1:8080/a/?b=1")),
            ("http://shop/a", Some("10.78.0.1:8080/a")),
            ("http://N2:81/a", Some("10.78.0.2:81/a")),
            ("http://10.78.0.2/a", Some("10.78.0.2:80/a")),
            ("https://n2/a", None),
            ("http://n2@example.org/a", None),
            ("http://10.78.0.3/a", None),
            ("//example.org/a", None),
        ] {
            let found = service.resolve("10.78.0.1:8080".parse().unwrap(), location);
            assert_eq!(
                found.map(|(address, path)| format!("{address}{path}")).as_deref(),
                goal,
                "{location}"
            );
        }
    }
}
