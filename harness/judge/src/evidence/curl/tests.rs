use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpListener;
use std::process::Command;

use ordeal_core::Role;
use ordeal_os::secrets::NamedValue;
use ordeal_report::plain;
use serde_json::json;

use super::*;

const HOSTILE: [&str; 13] = [
    "it's \"quoted\"",
    "'; touch ran; '",
    "$(touch ran)",
    "`touch ran`",
    "a\ntouch ran\r\n",
    "\u{0}\u{1b}[31m\u{7f}\u{9b}\u{202e}",
    "@/etc/passwd",
    "-o ran",
    "{a,b}[1-3]",
    "../..",
    "a#b \\",
    "###[group]",
    "!! ä",
];

fn request(url: String, body: Value) -> HttpExchange {
    HttpExchange { operation: None, method: "PUT".to_owned(), url, body, response: Value::Null }
}

/// The first line and the body of the next request.
fn receive(listener: &TcpListener) -> (String, Vec<u8>) {
    let mut stream = BufReader::new(listener.accept().unwrap().0);
    let head =
        Vec::from_iter(stream.by_ref().lines().map(Result::unwrap).take_while(|line| !line.is_empty()));
    let length = head.iter().find_map(|line| line.strip_prefix("Content-Length: ")).unwrap();
    let mut body = vec![0; length.parse().unwrap()];
    stream.read_exact(&mut body).unwrap();
    stream.get_mut().write_all(b"HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n").unwrap();
    (head[0].clone(), body)
}

fn decoded(url: &str) -> String {
    let mut parts = url.split('%');
    let mut bytes = parts.next().unwrap().as_bytes().to_vec();
    for part in parts {
        bytes.push(u8::from_str_radix(&part[..2], 16).unwrap());
        bytes.extend(part[2..].bytes());
    }
    String::from_utf8(bytes).unwrap()
}

#[test]
fn hostile_values_arrive_as_they_are_and_run_nothing() {
    if ordeal_testing::lacks_program("/usr/bin/curl", "curl") {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    for value in HOSTILE {
        for body in [json!(value), json!({ value: [value] })] {
            let sent = request(format!("/stock/{value}/count"), body);
            let command = command(&sent, "127.0.0.1", port);
            assert!(plain(&command) == command && !command.contains('\n'), "reports would change {command}");
            let listener = listener.try_clone().unwrap();
            let server = std::thread::spawn(move || receive(&listener));
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", &command]).current_dir(&dir).env_clear().env("PATH", "/usr/bin:/bin");
            let output = shell.output().unwrap();
            assert!(output.status.success(), "{command}: {output:?}");
            let (line, body) = server.join().unwrap();
            assert_eq!(decoded(&line), format!("PUT {} HTTP/1.1", sent.url), "{command}");
            assert_eq!(serde_json::from_slice::<Value>(&body).unwrap(), sent.body, "{command}");
        }
    }
    assert_eq!(std::fs::read_dir(&dir).unwrap().count(), 0);
}

#[test]
fn a_secret_is_masked_although_it_would_be_escaped() {
    let secret = "hunter'2 \"$xyzzy\\";
    secrets::add([("PASSWORD".to_owned(), NamedValue { value: secret.to_owned(), is_secret: true })].into());
    let command = command(&request(format!("/a/{secret}"), json!({ "f": [secret], secret: 1 })), "n1", 80);
    assert!(!command.contains("hunter") && !command.contains("xyzzy"), "{command}");
    assert_eq!(command.matches(&"*".repeat(secret.len())).count(), 3, "{command}");
}

#[test]
fn the_host_is_always_a_node() {
    let mut odd = Role::new("mydb", [2]);
    odd.aliases = vec!["my.db".to_owned()];
    let topology = Topology::new(vec![Role::new("api", 0..2), odd]);
    let hosts = ["n2", "n3", "n9", "example.invalid"].map(|id| host(&topology, id));
    assert_eq!(hosts.each_ref().map(Option::as_deref), [Some("api-2"), Some("n3"), Some("n9"), None]);
}
