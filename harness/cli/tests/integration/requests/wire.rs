//! What Ordeal sends for a request of a file, beside what editors document, and what bash and curl send.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::Command;
use std::sync::{Arc, Mutex};

use crate::common::{Folder, Printed};

const ANSWER: &str = r#"{"id": 7, "items": [{"id": 1}, {"id": 2, "tag": "b"}], "@odata.etag": "e1", "hydra:id": 3, "order-id": 4,
    "link": "http://h/x/9#top", "long": 123456789012345678901234, "time": 1799458097.9441025, "quote": "a\"b"}"#;
const COOKIES: [&str; 5] = [
    "kept=1; Secure; Domain=app.test; Path=/",
    "elsewhere=1; Path=/admin",
    "expired=1; Expires=Thu, 01 Jan 1970 00:00:00 GMT",
    "negative=1; Max-Age=-1",
    "X=a%2Bb; Path=/admin",
];
/// The run ends after these, because the write has no effect.
const REST: &str = "\n### write\nPUT /rest/{{key}}\n### read\nGET /rest/{{key}}\n";
const VARIABLES: [(&str, &str); 3] = [("WHO", "ann"), ("SECRET", "a+b&c=d%41"), ("QUOTED", "a\"b\\")];

#[derive(Debug, PartialEq)]
struct Sent {
    line: String,
    headers: BTreeMap<String, String>,
    body: String,
}

struct Recorder {
    url: String,
    last: Arc<Mutex<Option<Sent>>>,
    folder: Folder,
}

impl Recorder {
    fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let last = Arc::new(Mutex::new(None));
        let kept = Arc::clone(&last);
        std::thread::spawn(move || listener.incoming().for_each(|stream| serve(&stream.unwrap(), &kept)));
        let dotenv = "COMMENTED=acme # local\nWHO=\"it's\"\nMADE=${COMMENTED}-1\n";
        Recorder { url, last, folder: Folder::with(&[("form.txt", "a=1\nb"), (".env", dotenv)]) }
    }

    /// The last request of a file whose requests are all sent once.
    fn of_ordeal(&self, requests: &str) -> Sent {
        self.folder.write("api.http", format!("# @once\n{requests}{REST}"));
        let mut run = self.folder.command(&format!("run --requests api.http --url {}", self.url));
        Printed::of(run.envs(VARIABLES)).logs("no write changes");
        self.last.lock().unwrap().take().unwrap()
    }

    fn of_curl(&self, command: &str) -> Sent {
        let mut bash = Command::new("bash");
        bash.args(["-c", command]).envs(VARIABLES).env("no_proxy", "*").current_dir(self.folder.root());
        Printed::of(&mut bash).exits(0);
        self.last.lock().unwrap().take().unwrap()
    }
}

fn serve(mut stream: &TcpStream, last: &Mutex<Option<Sent>>) {
    let mut reader = BufReader::new(stream);
    let mut head = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let Some(line) = head.next() else { return };
    let header =
        |line: String| line.split_once(':').map(|(name, it)| (name.to_lowercase(), it.trim().to_owned()));
    let mut headers: BTreeMap<_, _> = head.filter_map(header).collect();
    let mut body = vec![0; headers.get("content-length").map_or(0, |it| it.parse().unwrap())];
    reader.read_exact(&mut body).unwrap();
    headers.retain(|name, value| {
        !["host", "user-agent", "accept-encoding"].contains(&&**name) && value != "*/*"
    });
    if !line.contains(" /rest/") {
        let line = line.trim_end_matches(" HTTP/1.1").to_owned();
        *last.lock().unwrap() = Some(Sent { line, headers, body: String::from_utf8(body).unwrap() });
    }
    let cookies = String::from_iter(COOKIES.map(|cookie| format!("Set-Cookie: {cookie}\r\n")));
    let _ = write!(
        stream,
        "HTTP/1.1 200 OK\r\nConnection: close\r\n{cookies}Content-Length: {}\r\n\r\n{ANSWER}",
        ANSWER.len()
    );
}

#[test]
#[ignore = "long"]
fn a_request_is_sent_as_an_editor_sends_it() {
    let recorder = Recorder::start();
    let form = "POST /\nContent-Type: application/x-www-form-urlencoded\n\n";
    let value = |path: &str| format!("GET /{{{{a.response.body.{path}}}}}");
    for (request, due) in [
        ("GET http://h/a?\n  x=1&\n  y=2#top".to_owned(), "GET /a?x=1&y=2|"),
        ("GET http://h/ä?q=a b&r=%20".to_owned(), "GET /%C3%A4?q=a%20b&r=%20|"),
        ("GET http://ann:pw@h/".to_owned(), "authorization: Basic YW5uOnB3|"),
        ("@q = a&b\nGET /?q={{%q}}".to_owned(), "GET /?q=a%26b|"),
        ("GET /{{below}}\n\n@below = 1".to_owned(), "GET /1|cookie: kept=1||"),
        ("POST /".to_owned(), "content-length: 0|"),
        ("POST /\n\n# first\n{\n  // \"b\": 2,\n  \"c\": 1.10\n}".to_owned(), "|{\n  \"c\": 1.10\n}|"),
        (format!("{form}a=x y\n# &b=2\n&c=ü"), "|a=x%20y&c=%C3%BC|"),
        ("POST /\nContent-Type: application/x-ndjson\n\n{}\n{}".to_owned(), "|{}\n{}\n|"),
        (
            "POST /\n\n[\"{{$env.QUOTED}}\", \"{{a.response.body.quote}}\"]".to_owned(),
            r#"|["a\"b\\", "a\"b"]|"#,
        ),
        (
            "GET /\nX-A: {{$dotenv COMMENTED}} {{$dotenv WHO}} {{$dotenv MADE}}".to_owned(),
            "x-a: acme it's acme-1|",
        ),
        ("GET /\nX-A: {{a.response.cookies.X}}".to_owned(), "x-a: a+b|"),
        ("# @no-cookie-jar\nGET /".to_owned(), "GET /||"),
        ("GET {{a.response.body.$.link}}".to_owned(), "GET /x/9|"),
        ("GET /{{a.id}}".to_owned(), "GET /7|"),
        (value("$.items[-1].id"), "GET /2|"),
        (value("$.items[?(@.tag == 'b')].id"), "GET /2|"),
        (value("$['@odata.etag']"), "GET /e1|"),
        (value("$['hydra:id']"), "GET /3|"),
        (value("$.order-id"), "GET /4|"),
        (value("$.long"), "GET /123456789012345678901234|"),
        (value("$.time"), "GET /1799458097.9441025|"),
    ] {
        let Sent { line, headers, body } =
            recorder.of_ordeal(&format!("# @name a\nGET /a\n###\n# @once\n{request}"));
        let headers = String::from_iter(headers.iter().map(|(name, value)| format!("{name}: {value}|")));
        let sent = format!("{line}|{headers}{body}|");
        assert!(sent.contains(due), "{request}\nwas sent as {sent}");
    }
}

#[test]
#[ignore = "long"]
fn a_command_is_sent_as_curl_sends_it() {
    ordeal_testing::need_program("curl", "curl");
    let recorder = Recorder::start();
    for arguments in [
        "'URL/a?x=1' \\\n  -H 'sec-ch-ua: \"A\";v=\"1\"' \\\n  -b 'sid=abc; theme=dark' --compressed",
        r"'URL/a?filter\[state\]=open#part'",
        "-g 'URL/a?f[x]=1'",
        r#"URL --data-raw $'{"text":"Hi\u0021 O\'Neil\r\n"}' -H 'content-type: application/json'"#,
        "URL -H 'x-tenant;' -H 'Content-Type:' -d '{}'",
        "URL -X POST -H 'content-length: 0'",
        "URL --data ''",
        "URL --data '{\n  \"name\": \"O'\\''Neil\",\n\n# 1\n}'",
        "URL --json '{\"a\":' --json '1}'",
        "URL --data-urlencode \"password=$SECRET\" --data-urlencode 'mail=a+b@c.test' --data-urlencode text@form.txt",
        "URL -d @form.txt",
        "URL --data-binary @form.txt",
        "-G URL/a -d limit=3 -u 'ann:p:w d'",
        "\"URL/${WHO}?size=${SIZE:-10}&by=${WHO:-nobody}\" -d \"{\\\"u\\\": \\\"$WHO\\\"}\"",
        "-sSXPATCH --url URL --oauth2-bearer abcdefgh -w '%{http_code}' -o /dev/null -d a=1 # that's all",
        "--head URL/a 2>/dev/null",
        "-s 'URL/a'|cat",
        "-s URL/a > out.json",
    ] {
        let command = format!("curl {}", arguments.replace("URL", &recorder.url));
        // curl writes hexadecimal digits in either case, depending on its version.
        let [ours, theirs] = [recorder.of_ordeal(&command), recorder.of_curl(&command)].map(|sent| Sent {
            body: sent.body.replace("%0a", "%0A").replace("%2b", "%2B").replace("%3d", "%3D"),
            ..sent
        });
        assert_eq!(ours, theirs, "{command}");
    }
}
