use std::path::Path;

use serde_json::json;

use super::template::{Place, Template};
use super::*;

const READ: &str = "\n### get\nGET /things/{{key}}\n";

fn parse_in(text: &str, folder: &Path) -> Result<RequestFile, Flaw> {
    let own = Text { path: folder.join("api.http"), text: text.to_owned() };
    RequestFile::parse(&[], &own, &[("API_TOKEN".to_owned(), "from-the-environment".to_owned())].into())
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
        Part::Encoded(encoding, part) => format!("{encoding:?}{}", text(&vec![(**part).clone()])),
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
        "https://example.invalid:8443/a/{{key}} HTTP/1.1",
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

/// Reads `in/api.http` among these files.
fn read(files: &[(&str, &[u8])]) -> Result<RequestFile, String> {
    let folder = tempfile::tempdir().unwrap();
    std::fs::create_dir(folder.path().join("in")).unwrap();
    files.iter().for_each(|(name, bytes)| std::fs::write(folder.path().join(name), bytes).unwrap());
    objects::read(&[folder.path().join("in/api.http")])
        .map(|mut all| all.remove(0))
        .map_err(|error| error.to_string())
}

#[test]
fn the_files_give_the_same_requests_however_they_were_saved() {
    let files = [
        (
            "in/api.http",
            format!(
                "// @name put\nPUT /{{{{key}}}}/{{{{zone}}}}\nX-A: {{{{$dotenv A}}}}\n\n< ./body.txt\n{READ}"
            ),
        ),
        ("in/body.txt", "n is\n{{n}}".to_owned()),
        ("in/http-client.env.json", "{\"dev\": {\"zone\": 7.10},\n \"prod\": {\"zone\": 1}}\n".to_owned()),
        (".env", "B=1\nA='b c' # note\n".to_owned()),
    ];
    let savings: [fn(&str) -> Vec<u8>; 5] = [
        |text| text.into(),
        |text| text.trim_end().into(),
        |text| format!("\u{feff}{}", text.replace('\n', "\r\n")).into(),
        |text| text.replace("\n\n", " \n\t\n").replace("note", "note  ").into(),
        |text| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect(),
    ];
    for save in savings {
        let saved = files.each_ref().map(|(name, text)| (*name, save(text)));
        let file = read(&saved.each_ref().map(|(name, bytes)| (*name, &bytes[..]))).unwrap();
        let put = &file.requests[0];
        assert_eq!([put.name.clone(), text(&put.url), text(&put.body)], ["put", "/<Key>/7.10", "n is\n<N>"]);
        assert_eq!(file.secrets["A"], "b c");
    }
}

#[test]
fn an_unclear_variable_is_never_taken_as_empty() {
    let url = |head: &str, name: &str, contents: &str| {
        let source = format!("{head}\nPUT {{{{base}}}}/{{{{key}}}}{READ}");
        let file = read(&[("in/api.http", source.as_bytes()), (name, contents.as_bytes())]);
        file.map_or_else(|why| why, |file| text(&file.requests[0].url) + &file.host_hint())
    };
    let shared = "http-client.env.json";
    let two = r#"{"a": {"base": "http://a/v1"}, "b": {"base": "http://b/v2"}}"#;
    for (head, name, contents, due) in [
        ("", shared, r#"{"localhost": {"base": "http://h/api"}}"#, "/api/<Key>"),
        ("", shared, &two.replace("v2", "v1"), "/v1/<Key>"),
        ("", shared, two, "choose one with `# @environment NAME`"),
        ("# @environment b", shared, two, "/v2/<Key>"),
        ("# @environment c", shared, two, "there are: a, b"),
        ("", shared, "{} // mine", "not strict JSON"),
        ("", "http-client.env.json.user", r#"{"dev": {"base": "http://h/hook/1"}}"#, "<$BASE>/<Key>"),
        ("", shared, "{}", "{{base}} has no value"),
        ("@base = {{$dotenv A}}", ".env", "A=http://h/pa$word", "single quotes"),
        ("@base = {{$dotenv A}}", ".env", "A='http://h", "line 1: A lacks its closing"),
    ] {
        let got = url(head, name, contents);
        assert!(got.contains(due), "{contents}: {got}");
    }
}

#[test]
fn a_file_beyond_the_limits_is_refused() {
    let many = "###\nPUT /{{key}}\n".repeat(501);
    let included = format!("PUT /{{{{key}}}}\n\n{}", "< part\n".repeat(20_000));
    let expanded = format!("@a = {}\nPUT /{{{{key}}}}\n\n{}", "x".repeat(100_000), "{{a}}".repeat(100));
    for (source, why) in [(many, "at most 500 requests"), (included, "over 4 MiB"), (expanded, "over 4 MiB")]
    {
        let error = read(&[("in/api.http", source.as_bytes()), ("in/part", &[b'x'; 250_000])]).unwrap_err();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn a_handler_that_stores_a_value_is_understood_and_others_are_noted() {
    let file = parse(
        "### make\nPOST /a\n\n{}\n\n> {%\n  client.global.set(\"id\", response.body.data[0].id);\n%}\n\
         ### off\n# @disabled\nWEBSOCKET ws://h/\n### put\nPUT /a/{{id}}\n\n> {% client.test('ok', () => {}) %}\n@late = 1\n\
         ###\nDELETE /a/{{id}}/{{late}}",
    );
    let requests = Vec::from_iter(file.requests.iter().map(|it| (it.kind, text(&it.url) + &text(&it.body))));
    let due = [(Kind::Setup, "/a{}"), (Kind::Write, "/a/<make>"), (Kind::Write, "/a/<make>/1")];
    assert_eq!(requests[..3], due.map(|(kind, text)| (kind, text.to_owned())));
    assert!(matches!(&file.notes[..], [note] if note.ends_with("(line 15)")), "{:?}", file.notes);
}

#[test]
fn all_writes_without_a_key_are_listed_with_their_remedies() {
    let source = "### login\nPOST /login\n\n{\"password\": \"a\"}\n### create\nPOST /notes\n### edit\nPUT /notes/1/?v=2\n\n\
                  {\"text\": \"{{key}}\"}\n### health\nGET /health\n### wipe\nDELETE /things/welcome\nX-Trace: {{key}}\n\
                  ### reset\n# @setup\nDELETE /notes/2";
    let why = parse_in(&format!("{source}{READ}"), Path::new("/nonexistent")).unwrap_err().why;
    let due = [
        "line 2, `login`: # @once",
        "line 6, `create`: # @setup",
        "line 8, `edit`: PUT /notes/{{create.response.body.$.id}}/?v=2",
        "line 14, `wipe`: DELETE /things/{{key}}",
        "line 18, `reset`: DELETE /notes/{{create.response.body.$.id}}",
    ];
    assert_eq!(Vec::from_iter(why.lines().skip(1).take(due.len()).map(str::trim)), due);
}

#[test]
fn a_key_that_is_only_a_value_names_no_object() {
    let is_accepted = |write: &str| {
        parse_in(&format!("### make\n# @setup\nPOST /things\n###\n{write}{READ}"), Path::new("/nonexistent"))
            .is_ok()
    };
    for write in [
        "PATCH /users/alice\n\n{\"name\": \"{{key}}\"}",
        "PUT /users/alice\n\n{\"team\": {{make.response.body.id}}}",
        "POST /notes/update\n\n{\"title\": \"{{key}}\", \"id\": 1}",
        "DELETE /notes?id=1&by={{key}}",
        "PUT /notes\n\n{\"id\": 1, \"folder\": {{make.response.body.id}}}",
        "# @setup\nPUT /settings\n###\nPUT /things/{{key}}",
        "DELETE /products/blue-shirt\n###\nGET /cart",
    ] {
        assert!(!is_accepted(write), "{write}");
    }
    for write in [
        "PUT /things\n\n{\"id\": \"{{key}}\"}",
        "PUT /things\n\n{\"thing\": {{make.response.body.id}}}",
        "POST /orders\n\n{\"user\": \"{{key}}\", \"items\": [{\"id\": 5}]}",
        "POST /rpc\n\n{\"jsonrpc\": \"2.0\", \"id\": 1, \"params\": [\"{{key}}\"]}",
        "POST /checkout\n###\nGET /cart",
        "# @keyed\nPUT /settings",
        "# @name in\n# @setup\nPOST /api\n\n{{key}}\n###\nPOST /api\nAuthorization: {{in.response.headers.token}}",
    ] {
        assert!(is_accepted(write), "{write}");
    }
}

#[test]
fn no_text_makes_the_reader_panic() {
    let pieces = [
        "\n",
        "\n\n",
        "###",
        " ",
        "POST /",
        "curl h/",
        "{{key}}",
        "{{",
        "}}",
        "{{a}}",
        "@a = ",
        "# @once\n",
        "'",
        "\"",
        "\\",
        "$'",
        "$",
        "é",
        "> {%",
        "%}",
        "{\"token\": \"",
        "password=",
        "Authorization: Basic ",
        ":",
        "://",
        "@",
        "-d ",
        "?",
        "1",
    ];
    let mut rng = ordeal_core::Rng::new(3);
    let mut accepted = 0;
    for _ in 0..3_000 {
        let tail =
            String::from_iter((0..rng.below(12)).map(|_| pieces[rng.below(pieces.len() as u64) as usize]));
        let start =
            ["PUT ", "PUT /{{key}}\n", "PUT /{{key}}\n\n", "curl -XPUT h/{{key}} "][rng.below(4) as usize];
        accepted += usize::from(parse_in(&format!("{start}{tail}{READ}"), Path::new("/nonexistent")).is_ok());
    }
    assert!(accepted > 300, "{accepted}");
}

#[test]
fn a_curl_command_is_a_request() {
    let json = "curl -sSXPUT 'http://localhost:1/a/{{key}}' \\\n  -H \"X-Token: $API_TOKEN\" --json '{\"$a\": 1}' | jq";
    assert_eq!(
        first(json),
        r#"PUT /a/<Key>|X-Token: <$API_TOKEN>|Content-Type: application/json|Accept: application/json|{"$a": 1}"#
    );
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
fn a_plain_word_in_a_login_stays_readable_elsewhere() {
    let file = parse("# @once\nPOST /login\n\n{\"role\": \"customer\"}\n###\nPUT /customers/{{key}}");
    assert_eq!(text(&file.requests[0].body), r#"{"role": "<$POST_ROLE>"}"#);
    assert_eq!(text(&file.requests[1].url), "/customers/<Key>");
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
        ("PUT /{{key}}\n\n{}\n\n> {% client.log(1)", 5, "does not end"),
        (
            "< {% request.variables.set('a', 1) %}\nPUT /{{key}}/{{a}}",
            2,
            "the script in line 1 computes {{a}}",
        ),
        ("PUT /{{key}}\nContent-Type: application/x-www-form-urlencoded\n\na=1\nb=2", 5, "begin with `&`"),
        ("@key = abc\nPUT /{{key}}", 1, "fills in {{key}} itself"),
        ("PUT /{{key}}\n# @setup", 2, "must stand between"),
        ("PUT /{{key}}/{{get.request.headers.Host}}", 1, "from a request"),
        ("PUT /{{key}}\nAuthorization: Digest me pw", 2, "does not compute"),
        ("PUT /{{key}}\nAccept\u{a0}a: b", 2, "no-break space"),
        ("curl localhost/{{key}} -d @- <<END\na\nEND", 1, "no input"),
        ("curl localhost/{{key}}?a=1&b=2", 1, "put it in quotes"),
        ("curl localhost/{{key}} -d ${A/b/c}", 1, "no shell"),
        ("PUT /{{key}}/{{what}}", 1, "`@what = …`"),
        ("PUT /{{key}}/{{$randomInt}}", 1, "the same values"),
        ("PUT /{{key}}/{{$env.UNSET}}", 1, "of the environment"),
        ("@a = x{{a}}\nPUT /{{key}}\n\n{{a}}", 2, "contain itself"),
        ("PUT /{{other.response.body.$.id}}", 1, "no request is called `other`"),
        ("PUT /{{get.response.body.$[?]}}", 1, "not one value"),
        ("# @ignore $..id\nPUT /{{key}}", 1, "names each step"),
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
