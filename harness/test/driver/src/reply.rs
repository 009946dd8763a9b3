//! Reads an answer: decodes its body, and recognises the forms in which a service says that it could not do its work.

mod encoding;

use ordeal_proxy::relay::Message;
use ordeal_test_decisions::{Reply, asks_to_retry};
use serde_json::Value;

/// These errors state something about the data: that it is missing, exists, has changed, or is not the client's.
const STATUSES_ABOUT_DATA: [u16; 6] = [401, 403, 404, 409, 410, 412];
/// The codes of gRPC that say the same, and its success.
const GRPC_CODES_ABOUT_DATA: [u32; 5] = [0, 5, 6, 7, 16];

/// A form of refusal that the user has named: `STATUS`, `TEXT` in the body, or `STATUS:TEXT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Refusal {
    status: Option<u16>,
    text: String,
}

impl Refusal {
    /// Whatever does not begin with a status is a text.
    pub(crate) fn parse(form: &str) -> Refusal {
        let (first, rest) = form.split_once(':').unwrap_or((form, ""));
        match first.parse() {
            Ok(status @ 100..600) => Refusal { status: Some(status), text: rest.trim_start().to_owned() },
            _ => Refusal { status: None, text: form.to_owned() },
        }
    }

    fn matches(&self, status: u16, body: &str) -> bool {
        self.status.is_none_or(|wanted| wanted == status) && body.contains(&self.text)
    }
}

/// `named_forms` count as refusals beside those that Ordeal knows.
pub(crate) fn read(answer: &Message, named_forms: &[Refusal]) -> Reply {
    let body = decode_body(answer);
    let text = body.as_deref().unwrap_or_default();
    let has_named_form = named_forms.iter().any(|form| form.matches(answer.status(), text));
    let is_refusal = has_named_form || is_known_refusal(answer, text);
    Reply {
        body: body.map(|text| ordeal_os::secrets::mask(&text).into()),
        digest: answer.digest(),
        is_refusal,
        is_named_refusal: has_named_form,
        location: answer.header("location").map(|location| ordeal_os::secrets::mask(location).into()),
        head: None,
    }
}

fn is_known_refusal(answer: &Message, body: &str) -> bool {
    let status = answer.status();
    if asks_to_retry(status) {
        return true;
    }
    if status >= 400 {
        return !STATUSES_ABOUT_DATA.contains(&status);
    }
    let is_grpc_error = grpc_status(answer, body).is_some_and(|code| !GRPC_CODES_ABOUT_DATA.contains(&code));
    is_grpc_error || serde_json::from_str(body).is_ok_and(|json| is_error_envelope(&json))
}

/// Returns `None` if the encoding is unknown, or the body is damaged.
fn decode_body(answer: &Message) -> Option<String> {
    let lists = answer.headers().filter(|(name, _)| name.eq_ignore_ascii_case("content-encoding"));
    let encodings = Vec::from_iter(lists.flat_map(|(_, list)| list.split(',')));
    let bytes = encoding::decode(answer.content(), &encodings)?;
    Some(String::from_utf8_lossy(&bytes).into_owned())
}

fn grpc_status(answer: &Message, body: &str) -> Option<u32> {
    let code = match answer.header("grpc-status") {
        Some(code) => code,
        // gRPC-Web may have its trailers at the end of the body.
        None if answer.has("content-type", "grpc") => {
            let (_, rest) = body.rsplit_once("grpc-status:")?;
            rest.lines().next()?
        }
        None => return None,
    };
    code.trim().parse().ok()
}

/// Whether this is an error of GraphQL, JSON-RPC, tRPC, JSend or their like, alone or in a batch.
fn is_error_envelope(json: &Value) -> bool {
    if let Value::Array(batch) = json {
        return batch.iter().any(|item| item["error"].is_object() || is_set(&item["errors"]));
    }
    is_set(&json["error"])
        || is_set(&json["errors"])
        || json["ok"] == false
        || json["success"] == false
        || json["status"] == "error"
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Null | Value::Number(_) => false,
        Value::Bool(is_set) => *is_set,
        Value::String(text) => !text.is_empty(),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    fn is_refusal(head: &str, body: &[u8]) -> bool {
        let own = ["409:deadlock", "try later", "403"].map(Refusal::parse);
        let mut input = [format!("HTTP/1.1 {head}\r\n\r\n").as_bytes(), body].concat();
        let mut message = Message::answer(&mut input, "GET").unwrap();
        message.take(&mut input);
        read(&message, &own).is_refusal
    }

    #[test]
    fn a_refusal_is_known_by_its_content() {
        for (head, body, expected) in [
            ("503", "", true),
            ("400", "database error", true),
            ("422", "", true),
            ("404", r#"{"error":"not found"}"#, false),
            ("200", r#"{"data":null,"errors":[{"message":"away"}]}"#, true),
            ("200", r#"{"data":{"errors":[1]},"errors":[],"error":null}"#, false),
            ("200", r#"[{"result":1},{"error":{"code":-32603}}]"#, true),
            ("200", r#"{"success":false}"#, true),
            ("200\r\nGrpc-Status: 14", "", true),
            ("200\r\ngrpc-status: 5", "", false),
            ("200\r\nContent-Type: application/grpc-web", "\0\0grpc-status:14\r\n", true),
            ("200\r\nContent-Type: application/grpc-web", "\0\0grpc-status:0\r\n", false),
            ("409", "a deadlock", true),
            ("409", "it exists", false),
            ("200", "deadlock", false),
            ("200", "please try later", true),
            ("403", "", true),
        ] {
            assert_eq!(is_refusal(head, body.as_bytes()), expected, "{head} {body}");
        }
    }

    #[test]
    fn an_error_is_found_at_the_end_of_a_long_compressed_body() {
        let json = format!(r#"{{"data":"{}","errors":[1]}}"#, "x".repeat(100_000));
        let mut packed = Vec::new();
        flate2::read::GzEncoder::new(json.as_bytes(), flate2::Compression::fast())
            .read_to_end(&mut packed)
            .unwrap();
        assert!(is_refusal("200\r\nContent-Encoding: gzip", &packed));
    }
}
