//! Tests of the client and of the table that classifies responses, against a server that fails in every way that the
//! table covers.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use serde::Deserialize;
use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpListener;

use super::*;
use crate::http::mock::closed_port;

/// How the server treats each request of a connection.
#[derive(Clone, Copy)]
enum Behaviour {
    /// Sends these bytes in response to every request.
    Answer(&'static str),
    /// Reads the request, then closes the connection.
    HangUp,
    /// Sends half a response, then closes the connection.
    Half,
    /// Responds, then closes the connection without having announced it.
    AnswerAndHangUp,
    /// Reads the request and never responds.
    Silent,
}

const OK: &str = "HTTP/1.1 200 OK\r\ncontent-length: 8\r\n\r\n{\"n\":1}\n";

/// Starts a server that counts the connections it accepts.
async fn serve(behaviour: Behaviour) -> (SocketAddr, Arc<AtomicUsize>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let accepted = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&accepted);
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            counter.fetch_add(1, Ordering::SeqCst);
            tokio::spawn(converse(stream, behaviour));
        }
    });
    (address, accepted)
}

async fn converse(mut stream: TcpStream, behaviour: Behaviour) {
    loop {
        // The requests in these tests have the body `{}` or none.
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") && !request.ends_with(b"\r\n\r\n{}") {
            match stream.read_buf(&mut request).await {
                Ok(0) | Err(_) => return,
                Ok(_) => {}
            }
        }
        match behaviour {
            Behaviour::Answer(bytes) => stream.write_all(bytes.as_bytes()).await.unwrap(),
            Behaviour::HangUp => return,
            Behaviour::Half => return stream.write_all(&OK.as_bytes()[..OK.len() - 3]).await.unwrap(),
            Behaviour::AnswerAndHangUp => return stream.write_all(OK.as_bytes()).await.unwrap(),
            Behaviour::Silent => std::future::pending().await,
        }
    }
}

fn number(body: &[u8]) -> Result<Value, serde_json::Error> {
    #[derive(Deserialize)]
    struct Body {
        n: i64,
    }
    serde_json::from_slice(body).map(|b: Body| b.n.into())
}

/// The outcome of one mutation and of one read against such a server.
async fn outcomes(behaviour: Behaviour) -> (Outcome, Outcome) {
    let (address, _) = serve(behaviour).await;
    both(&mut HttpClient::new(address)).await
}

async fn both(client: &mut HttpClient) -> (Outcome, Outcome) {
    let empty = serde_json::json!({});
    let answer = client.json(Method::POST, "/x", &empty).await;
    let mutation = outcome(Effect::Mutation, answer, number);
    let read = outcome(Effect::Read, client.get("/x").await, number);
    (mutation, read)
}

#[track_caller]
fn assert_unknown((mutation, read): &(Outcome, Outcome)) {
    assert!(matches!(mutation, Outcome::Info(_)), "{mutation:?}");
    assert!(matches!(read, Outcome::Fail(_)), "{read:?}");
}

#[track_caller]
fn assert_not_done((mutation, read): &(Outcome, Outcome)) {
    assert!(matches!(mutation, Outcome::Fail(_)), "{mutation:?}");
    assert!(matches!(read, Outcome::Fail(_)), "{read:?}");
}

#[tokio::test]
async fn a_2xx_with_a_valid_body_is_ok() {
    let done = Outcome::Ok(1.into());
    assert_eq!(outcomes(Behaviour::Answer(OK)).await, (done.clone(), done));
}

#[tokio::test]
async fn a_refused_connection_has_no_effect() {
    let (_socket, address) = closed_port();
    assert_not_done(&both(&mut HttpClient::new(address)).await);
}

#[tokio::test]
async fn a_connection_that_times_out_has_no_effect() {
    // The accept queue is full, so the kernel ignores further connections.
    let (socket, address) = closed_port();
    let _listener = socket.listen(0).unwrap();
    let _queued = TcpStream::connect(address).await.unwrap();
    let answer = HttpClient::new(address).get("/x").await;
    assert!(
        matches!(&answer, Err(HttpError::NotSent(why)) if why.starts_with("no connection within")),
        "{answer:?}"
    );
}

#[tokio::test]
async fn no_response_half_of_one_or_garbage_leaves_the_outcome_unknown() {
    assert_unknown(&outcomes(Behaviour::HangUp).await);
    assert_unknown(&outcomes(Behaviour::Half).await);
    let not_json = "HTTP/1.1 200 OK\r\ncontent-length: 5\r\n\r\nwhat?";
    assert_unknown(&outcomes(Behaviour::Answer(not_json)).await);
    assert_unknown(&outcomes(Behaviour::Answer("SMTP is over there\r\n\r\n")).await);
}

#[tokio::test]
async fn statuses_are_classified_as_in_the_table() {
    let answer = |status: &str, body: &str| {
        let length = body.len();
        let text = format!("HTTP/1.1 {status}\r\ncontent-length: {length}\r\n\r\n{body}");
        Behaviour::Answer(text.leak())
    };
    for not_done in [
        answer("400 Bad Request", "{\"error\":\"malformed\"}"),
        answer("429 Too Many Requests", "nonsense"),
        answer("503 Service Unavailable", "{\"definite\":true}"),
        answer("500 Internal Server Error", "{\"definite\":true}"),
    ] {
        assert_not_done(&outcomes(not_done).await);
    }
    for unknown in [
        answer("503 Service Unavailable", "{\"error\":\"no quorum\"}"),
        answer("504 Gateway Timeout", "{\"definite\":false}"),
        answer("500 Internal Server Error", "nonsense"),
        answer("302 Found", "nonsense"),
        answer("408 Request Timeout", "{\"definite\":false}"),
    ] {
        assert_unknown(&outcomes(unknown).await);
    }
}

#[tokio::test]
async fn chunks_and_trailers_are_read() {
    let chunked = "HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\ntrailer: x\r\n\r\n\
                   3\r\n{\"n\r\n4\r\n\":1}\r\n0\r\nx: y\r\n\r\n";
    let done = Outcome::Ok(1.into());
    assert_eq!(outcomes(Behaviour::Answer(chunked)).await, (done.clone(), done));
}

#[tokio::test]
async fn the_reason_names_status_and_body() {
    let teapot = "HTTP/1.1 422 I'm a teapot\r\ncontent-length: 14\r\n\r\nshort and stout";
    let (mutation, _) = outcomes(Behaviour::Answer(teapot)).await;
    assert_eq!(mutation, Outcome::Fail("HTTP 422 short and stou".into()));
}

#[tokio::test]
async fn one_connection_serves_many_requests() {
    let (address, accepted) = serve(Behaviour::Answer(OK)).await;
    let mut client = HttpClient::new(address);
    for _ in 0..50 {
        assert_eq!(client.get("/x").await.unwrap().status, 200);
    }
    assert_eq!(accepted.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn a_connection_closed_while_idle_is_replaced() {
    let (address, accepted) = serve(Behaviour::AnswerAndHangUp).await;
    let mut client = HttpClient::new(address);
    for round in 1..=5 {
        assert_eq!(client.get("/x").await.unwrap().status, 200);
        // Once the client has noticed that the connection was closed, it must not send the next request on it.
        let kept = client.connection.as_mut().unwrap();
        let noticed = async {
            while kept.ready().await {
                tokio::task::yield_now().await;
            }
        };
        timeout(Duration::from_secs(60), noticed).await.unwrap();
        assert_eq!(accepted.load(Ordering::SeqCst), round);
    }
}

#[tokio::test]
async fn no_request_follows_the_status_500_on_its_connection() {
    let (address, accepted) = serve(Behaviour::Answer("HTTP/1.1 500 X\r\ncontent-length: 0\r\n\r\n")).await;
    let mut client = HttpClient::new(address);
    for round in 1..=2 {
        assert_eq!(client.get("/x").await.unwrap().status, 500);
        assert_eq!(accepted.load(Ordering::SeqCst), round);
    }
}

#[tokio::test]
async fn a_dropped_invocation_closes_its_connection() {
    let (address, accepted) = serve(Behaviour::Silent).await;
    let mut client = HttpClient::new(address);
    for round in 1..=3 {
        let connected = async {
            while accepted.load(Ordering::SeqCst) < round {
                sleep(Duration::from_millis(1)).await;
            }
            sleep(Duration::from_millis(50)).await;
        };
        tokio::select! {
            _ = client.get("/x") => panic!("a silent server has answered"),
            waited = timeout(Duration::from_secs(60), connected) => waited.unwrap(),
        }
        assert!(client.connection.is_none());
        assert_eq!(accepted.load(Ordering::SeqCst), round);
    }
}
