//! Tests what counts as a write in PostgreSQL, and where an answer ends.

use super::*;

const RECORDING: &str = include_str!("postgres.txt");

fn unescape(line: &str) -> Vec<u8> {
    let line = line.replace('|', "%00");
    let mut parts = line.split('%');
    let mut bytes = parts.next().unwrap().as_bytes().to_vec();
    for part in parts {
        bytes.push(u8::from_str_radix(&part[..2], 16).unwrap());
        bytes.extend(part[2..].bytes());
    }
    bytes
}

fn describe_call(Label { text, access, .. }: Label) -> String {
    format!("{text}: {access:?}")
}

fn describe_answer(answer: CallAnswer) -> &'static str {
    match answer {
        CallAnswer { is_error: true, .. } => "error",
        CallAnswer { size: 0, .. } => "answer",
        _ => "rows",
    }
}

#[test]
fn an_answer_ends_when_the_server_is_ready_however_the_stream_is_split() {
    for piece_bytes in [1, 2, 7, 1_000] {
        let mut decoder = Decoder::default();
        let mut events = Vec::new();
        for line in RECORDING.lines().filter(|line| line.starts_with(['<', '>', '='])) {
            if let Some(expected) = line.strip_prefix('=') {
                assert_eq!(std::mem::take(&mut events).join("; "), expected.trim(), "{piece_bytes}");
                continue;
            }
            let bytes = unescape(&line[2..]);
            for (index, piece) in bytes.chunks(piece_bytes).enumerate() {
                if line.starts_with('>') {
                    events.extend(decoder.caller_sent(piece, false).map(describe_call));
                } else if let Some(answer) = decoder.callee_sent(piece) {
                    let is_last_piece = (index + 1) * piece_bytes >= bytes.len();
                    let is_ready = is_last_piece && line.contains("Z|||%05");
                    assert!(is_ready || answer.is_error, "{line}");
                    events.push(describe_answer(answer).to_owned());
                }
            }
        }
    }
}

#[test]
fn a_notification_and_a_fatal_error_need_no_end() {
    let mut decoder = Decoder::default();
    decoder.caller_sent(&postgres(&[]), false);
    assert!(decoder.callee_sent(b"Z\0\0\0\x05I").is_none());
    assert_eq!(decoder.callee_sent(b"A\0\0\0\x0b\0\0\0\x01a\0\0").map(describe_answer), Some("rows"));
    decoder.caller_sent(b"Q\0\0\0\x12DELETE FROM a\0", false).unwrap();
    assert_eq!(decoder.callee_sent(b"E\0\0\0\x0cSFATAL\0\0").map(describe_answer), Some("error"));
}

/// The call that a script makes when it arrives in packets.
fn call(script: &str) -> String {
    let mut decoder = Decoder::default();
    let stream = postgres(&[&format!("Q{script}|")]);
    let calls = stream.chunks(1_400).filter_map(|packet| decoder.caller_sent(packet, false));
    Vec::from_iter(calls.map(describe_call)).join("; ")
}

#[test]
fn a_selected_function_that_is_given_values_may_write() {
    for (script, expected) in [
        ("SELECT award(name) FROM orders", "SELECT orders: Unknown"),
        (r#"SELECT id, shop."award"($1) AS x FROM orders"#, "SELECT orders: Unknown"),
        ("SELECT count(*) FROM (SELECT award(name) FROM orders) AS x", "SELECT orders: Unknown"),
        ("SELECT 1, award('a')", "SELECT award(): Unknown"),
        ("SELECT count(*), count(DISTINCT a), now(), CAST(a AS text) FROM orders", "SELECT orders: Read"),
        ("SELECT sum(a), array_agg(b) FROM orders", "SELECT orders: Read"),
        ("SELECT sum(award(a)) FROM orders", "SELECT orders: Unknown"),
        ("SELECT DISTINCT ON (a) a IN (1, 2), EXISTS (SELECT 1) FROM orders", "SELECT orders: Read"),
        ("SELECT a FROM orders WHERE (lower(a) = 'a') ORDER BY a, lower(b)", "SELECT orders: Read"),
        ("SELECT 1", ""),
    ] {
        assert_eq!(call(script), expected, "{script}");
    }
}

#[test]
fn a_cursor_is_read_by_calls_that_do_not_have_its_name() {
    let declaration =
        r#"DECLARE "curs_7" NO SCROLL CURSOR WITH HOLD FOR SELECT id FROM shop.orders FOR UPDATE"#;
    assert_eq!(call(declaration), "DECLARE orders: Read");
    assert_eq!(call(r#"FETCH FORWARD 100 FROM "curs_7""#), "FETCH: Read");
    assert_eq!(call(r#"CLOSE "curs_7""#), "");
}

#[test]
fn a_statement_that_is_still_used_stays_known_among_many_newer_ones() {
    let mut decoder = Decoder::default();
    let mut messages = vec!["Pping|SELECT 1|||".to_owned()];
    for number in 0..2_000 {
        messages.extend([format!("Ps{number}|SELECT 2|||"), "B|ping|||||||".to_owned(), "E|||||".to_owned()]);
    }
    let stream = postgres(&Vec::from_iter(messages.iter().map(String::as_str)));
    assert_eq!(decoder.caller_sent(&stream, false).map(describe_call), None);
}

#[test]
fn both_phases_of_a_commit_are_calls() {
    assert_eq!(call("BEGIN; DELETE FROM a; PREPARE TRANSACTION 'x'"), "PREPARE a: Write");
    assert_eq!(call("COMMIT PREPARED 'x'"), "COMMIT PREPARED: Write");
}

#[test]
fn a_long_script_is_read_to_its_end_and_is_one_call() {
    let migration = "CREATE TABLE IF NOT EXISTS notes (id int);".repeat(2_000);
    assert_eq!(call(&format!("BEGIN; {migration} COMMIT")), "COMMIT CREATE: Write");
    let values = "1, ".repeat(20_000);
    assert_eq!(call(&format!("WITH a AS (SELECT {values} 1) DELETE FROM b")), "DELETE b: Write");
    let names = "a, ".repeat(20_000);
    assert_eq!(call(&format!("WITH a AS (SELECT {names} a) DELETE FROM b")), "SELECT function(): Unknown");
}
