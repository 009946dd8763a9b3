//! Sends single requests outside a run, through the client of a run, and blocks until each is answered.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use hyper::body::Bytes;
use hyper::header::ETAG;
use ordeal_core::{ErrorKind, OpError};
use serde_json::Value;
use tokio::runtime::{Builder, Runtime};

use super::client::RequestClient;
use super::session::Session;
use crate::http::service::Service;
use crate::http::{Failure, HttpClient};
use crate::requests::exact;
use crate::requests::file::login::Login;
use crate::requests::file::template::{Part, Reference};
use crate::requests::file::{Request, RequestFile};
use crate::requests::trial::Invocation;

const TIMEOUT: Duration = Duration::from_secs(30);

/// A service that is running. All requests go to its one address, and no redirect is followed.
pub struct Endpoint {
    address: SocketAddr,
    service: Arc<Service>,
    runtime: Runtime,
}

impl Endpoint {
    /// # Errors
    /// If the system refuses what a runtime needs.
    pub fn new(address: SocketAddr, service: Service) -> std::io::Result<Self> {
        let runtime = Builder::new_current_thread().enable_all().build()?;
        Ok(Endpoint { address, service: Arc::new(service), runtime })
    }

    /// The body at a path. Only if the service asks for a login, that is sent.
    ///
    /// # Errors
    /// Any answer but 200.
    pub fn get(&self, path: &str, login: &Login) -> Result<Bytes, OpError> {
        match self.get_without_login(path) {
            Err(error) if error.kind.status().is_some_and(|it| matches!(it.0, 401 | 403)) => {
                let url = vec![Part::Text(path.to_owned())];
                let request = Request { url, ..login.blank().clone() };
                let response =
                    Probe::log_in(self, login.file.clone())?.send(&request, "", 0, BTreeMap::new())?;
                let text = exact::unquoted(&response.body);
                if response.status == 200 {
                    Ok(text.into())
                } else {
                    Err(OpError::new(error.kind, response.quote))
                }
            }
            other => other,
        }
    }

    fn get_without_login(&self, path: &str) -> Result<Bytes, OpError> {
        let request = hyper::Request::get(path).body(Bytes::new());
        let request = request.map_err(|error| OpError::new(ErrorKind::NotSent, error))?;
        let mut client = HttpClient::new(self.address).like_an_editor();
        let (reply, _) = self.wait(async { Ok(client.exchange(request).await?) })?;
        if reply.status == 200 { Ok(reply.body) } else { Err(reply.quote()) }
    }

    fn wait<T>(&self, work: impl Future<Output = Result<T, Failure>>) -> Result<T, OpError> {
        let work = Arc::clone(&self.service).during(work);
        let done = self.runtime.block_on(async { tokio::time::timeout(TIMEOUT, work).await });
        let done =
            done.map_err(|_| OpError::new(ErrorKind::Timeout, format!("{} ms", TIMEOUT.as_millis())))?;
        done.map_err(|(Failure::NotDone(error) | Failure::Unknown(error))| error)
    }
}

#[derive(Clone, Default)]
pub(in crate::requests) struct Response {
    /// 0 if there was no answer.
    pub(in crate::requests) status: u16,
    pub(in crate::requests) body: Value,
    pub(in crate::requests) etag: Option<String>,
    /// The status and the beginning of the body, without secrets, or why there was no answer.
    pub(in crate::requests) quote: String,
}

impl Response {
    pub(in crate::requests) fn none(quote: String) -> Self {
        Response { quote, ..Response::default() }
    }
}

pub(in crate::requests) struct Probe<'e> {
    endpoint: &'e Endpoint,
    session: Arc<Session>,
    client: RequestClient,
}

impl<'e> Probe<'e> {
    /// Sends the `@once` requests of the file.
    pub(in crate::requests) fn log_in(endpoint: &'e Endpoint, file: RequestFile) -> Result<Self, OpError> {
        let session = Arc::new(Session::alone(Arc::new(file)));
        let mut client = RequestClient::new(vec![Arc::clone(&session)], endpoint.address);
        endpoint.wait(client.login())?;
        Ok(Probe { endpoint, session, client })
    }

    pub(in crate::requests) fn fresh_key(&self) -> String {
        self.session.fresh_key()
    }

    /// `taken` has the values of earlier answers, but for those of the login.
    pub(in crate::requests) fn send(
        &mut self,
        request: &Request,
        key: &str,
        n: u32,
        taken: BTreeMap<Reference, String>,
    ) -> Result<Response, OpError> {
        self.session.edit_key(key, |own| own.taken = taken);
        let input = Invocation { n, ..Invocation::default() };
        let answer = self.endpoint.wait(self.client.send_logged_in(request, key, &input))?;
        let etag = answer.headers.get(ETAG).and_then(|it| it.to_str().ok()).map(str::to_owned);
        let quote =
            if answer.status < 300 { String::new() } else { self.client.quote(&answer, key).to_string() };
        Ok(Response { status: answer.status, body: answer.body, etag, quote })
    }
}
