use std::path::Path;

use serde_json::json;

use super::template::Place;
use super::*;

const READ: &str = "\n### get\nGET /things/{{key}}\n";

fn parse_in(text: &str, folder: &Path) -> Result<RequestFile, Flaw> {
    RequestFile::parse(text, folder, &|name| (name == "API_TOKEN").then(|| "from-the-environment".to_owned()))
}

fn parse(text: &str) -> RequestFile {
    parse_in(&format!("{text}{READ}"), Path::new("/nonexistent")).unwrap()
}

/// A template with a word in angle brackets for each hole.
fn text(template: &Template) -> String {
    let word = |part: &Part| match part {
        Part::Text(text) => text.clone(),
        Part::Secret(name) => format!("<${name}>"),
        Part::Answer(reference) => format!("<{}>", reference.request),
        Part::Uuid { is_per_key, .. } => format!("<uuid {is_per_key}>"),
        own => format!("<{own:?}>"),
    };
    template.iter().map(word).collect()
}

/// The first request as it would be sent.
fn first(source: &str) -> String {
    let Request { method, url, headers, body, .. } = &parse(source).requests[0];
    let headers = String::from_iter(headers.iter().map(|(name, value)| format!("{name}: {}|", text(value))));
    format!("{method} {}|{headers}{}", text(url), text(body))
}

#[test]
fn no_host_of_the_file_is_kept() {
    for url in [
        "/a/{{key}}",
        "https://user:pw@example.invalid:8443/a/{{key}} HTTP/1.1",
        "example.invalid/a/{{key}}",
        "{{undefined}}/a/{{key}}",
        "{{base}}/{{key}}",
        "http://{{host}}:{{port}}/a/{{key}}",
        "//a/{{key}}",
        "http://localhost:8000{{path}}/{{key}}",
    ] {
        let source =
            format!("@path = /a\n@host = example.invalid\n@base = http://{{{{host}}}}/a\n###\nPUT {url}");
        assert_eq!(first(&source), "PUT /a/<Key>|", "{url}");
    }
}

#[test]
fn bodies_forms_and_queries_may_have_several_lines() {
    let json = "POST /a/{{key}}\n  ?x=1\n  &y=2\n# a comment\n\n{\"a\": {\"b\": {{n}}}}\n\n# about the next";
    assert_eq!(first(json), r#"POST /a/<Key>?x=1&y=2|Content-Type: application/json|{"a": {"b": <N>}}"#);
    let form = "POST /a\nContent-Type: application/x-www-form-urlencoded\n\nid = {{key}}\n&n={{n}}";
    assert_eq!(first(form), "POST /a|Content-Type: application/x-www-form-urlencoded|id=<Key>&n=<N>");
    assert_eq!(first("@id = {{$uuid}}\nPUT /{{id}}\n\n{{$guid}}"), "PUT /<uuid true>|<uuid false>");
}

#[test]
fn a_file_from_windows_takes_its_body_from_another_file() {
    let folder = std::env::temp_dir().join(format!("ordeal-requests-{}", std::process::id()));
    std::fs::create_dir_all(&folder).unwrap();
    let source = format!("\u{feff}// @name put\nPUT /{{{{key}}}}/{{{{zone}}}}\n\n< ./body.txt\n{READ}");
    std::fs::write(folder.join("api.http"), source.replace('\n', "\r\n")).unwrap();
    std::fs::write(folder.join("body.txt"), "n is {{n}}").unwrap();
    std::fs::write(folder.join("http-client.env.json"), r#"{"dev": {"zone": 7}, "prod": {"zone": 1}}"#)
        .unwrap();
    let file = RequestFile::read(&folder.join("api.http"));
    std::fs::remove_dir_all(&folder).unwrap();
    let put = &file.unwrap().requests[0];
    assert_eq!([put.name.clone(), text(&put.url), text(&put.body)], ["put", "/<Key>/7", "n is <N>"]);
}

#[test]
fn a_curl_command_is_a_request() {
    let json = "curl -sSXPUT 'http://localhost:1/a/{{key}}' \\\n  -H \"X-Token: $API_TOKEN\" --json '{\"$a\": 1}' | jq";
    assert_eq!(first(json), r#"PUT /a/<Key>|X-Token: <$API_TOKEN>|Content-Type: application/json|{"$a": 1}"#);
    let form = "curl localhost/a -u me:pw -d a=1 --data-urlencode 'b=x {{key}}&'";
    let headers = "Authorization: Basic <$AUTHORIZATION>|Content-Type: application/x-www-form-urlencoded";
    assert_eq!(first(form), format!("POST /a|{headers}|a=1&b=x%20<Key>%26"));
}

#[test]
fn the_recorded_form_has_no_credentials() {
    let file = parse(
        "@password = hunter1\n# @header X-Api-Key: hunter2\n### login\n# @once\nPOST /login?access_token=hunter3\n\
         Authorization: Bearer hunter4\nCookie: a=hunter5\n\n{\"password\": \"{{password}}\", \"client_secret\": \"hunter6\"}\n\
         ### put\nPUT /{{key}}\nAuthorization: Bearer {{login.response.body.$.data[0].id}}\n\n{{$processEnv API_TOKEN}}",
    );
    let recorded = json!(file).to_string();
    assert!(!recorded.contains("hunter") && !recorded.contains("from-the"), "{recorded}");
    assert_eq!(file.secrets.len(), 7, "{:?}", file.secrets);
    let reference = file.requests[1].references().next().unwrap();
    assert!(reference.is_credential);
    assert_eq!(reference.place, Place::Body(["data", "0", "id"].map(str::to_owned).into()));
}

#[test]
fn a_login_does_not_send_its_own_token() {
    let file = parse(
        "@jwt = {{login.response.body.$.jwt}}\n# @header Authorization: Bearer {{jwt}}\n\
         ### register\n# @once\nPOST /users\n### put\nPUT /{{key}}\n### login\n# @once\nPOST /login",
    );
    assert_eq!(Vec::from_iter(file.requests.iter().map(|it| it.headers.len())), [0, 1, 0, 1]);
}

#[test]
fn a_write_whose_answer_a_read_needs_is_a_setup() {
    let file = parse(
        "### Make one\nPOST /a\n###\nDELETE /a/{{Make-one.response.body.id}}\n###\n/a/{{Make-one.response.body.id}}",
    );
    let kinds = Vec::from_iter(file.requests.iter().map(|it| (&*it.name, it.kind)));
    assert_eq!(
        kinds,
        [("Make-one", Kind::Setup), ("delete", Kind::Write), ("get", Kind::Read), ("get-8", Kind::Read)]
    );
}

#[test]
fn what_cannot_be_done_is_an_error_with_its_line() {
    for (source, line, why) in [
        ("PUT /{{key}}\n\n{}\n\n> {% client.log(1) %}", 5, "no scripts"),
        ("< {% request.variables.set('a', 1) %}\nPUT /{{key}}", 1, "no scripts"),
        ("\nPUT /things/7", 2, "share one object"),
        (
            "### login\n# @once\nPOST /login\n###\nPUT /a\nAuthorization: {{login.response.body.t}}",
            5,
            "share one object",
        ),
        ("PUT /{{key}}/{{what}}", 1, "`@what = …`"),
        ("PUT /{{key}}/{{$randomInt}}", 1, "the same values"),
        ("PUT /{{key}}/{{$env.UNSET}}", 1, "of the environment"),
        ("@a = x{{a}}\nPUT /{{key}}\n\n{{a}}", 2, "contain itself"),
        ("PUT /{{other.response.body.$.id}}", 1, "no request is called `other`"),
        ("PUT /{{get.response.body.$..id}}", 1, "name each step"),
        ("# @setpu\nPUT /{{key}}", 1, "`setup`"),
        ("# @prompt name\nPUT /{{key}}", 1, "no `@prompt`"),
        ("# @settle soon\nPUT /{{key}}", 1, "such as `60ms`"),
        ("PUT /{{key}}\n{\"a\": 1}", 2, "an empty line must precede"),
        ("PUT /{{key}}\n\n< ./missing.json", 3, "cannot read"),
        ("WEBSOCKET ws://localhost/{{key}}", 1, "only HTTP"),
        ("Some words", 1, "expected a request"),
        ("curl -F a=@b localhost/{{key}}", 1, "`-F`"),
        ("curl -d \"$(date)\" localhost/{{key}}", 1, "no shell"),
    ] {
        let flaw = parse_in(&format!("{source}{READ}"), Path::new("/nonexistent")).unwrap_err();
        assert!(flaw.line == Some(line) && flaw.why.contains(why), "{source}: {flaw:?}");
    }
}
