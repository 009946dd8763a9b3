mod postgres;
mod redis;
mod secrets;

use ordeal_core::Rng;

use super::*;

/// A value that no label may have.
const VALUE: &str = "hunter";

fn redis(commands: &[&str]) -> Vec<u8> {
    let command = |line: &&str| {
        let words = Vec::from_iter(line.split(' ').map(|word| format!("${}\r\n{word}\r\n", word.len())));
        format!("*{}\r\n{}", words.len(), words.concat()).into_bytes()
    };
    commands.iter().flat_map(command).collect()
}

#[test]
fn a_commit_names_the_isolation_level_of_its_transaction() {
    let bytes = postgres(&["QBEGIN ISOLATION LEVEL REPEATABLE READ; DELETE FROM t; COMMIT|"]);
    assert_eq!(
        Decoder::default().caller_sent(&bytes, false).unwrap().statement,
        "COMMIT t (at REPEATABLE READ)"
    );
}

#[test]
fn a_statement_keeps_its_conditions_and_locks_but_no_value() {
    let statement = |sql: &str| match &sql::Script::new(false).read(format!("{sql}\0").as_bytes())[..] {
        [sql::Statement::Query { label, .. }] => label.statement.clone(),
        _ => panic!("{sql}"),
    };
    assert_eq!(
        statement(r#"select coins from "Wallets" w where w.id = 'hunter' and coins >= 10 for update"#),
        "SELECT coins FROM wallets w WHERE w.id = ? AND coins >= ? FOR UPDATE"
    );
    assert_eq!(statement("UPDATE t SET n = n - $1 /* hunter */"), "UPDATE t SET n = n - ?");
    assert_eq!(statement("SELECT a, b, c, d, e FROM t"), "SELECT … FROM t");
    let long = statement(&format!("SELECT a FROM t WHERE {}b = 1 FOR UPDATE", "a = 1 AND ".repeat(50)));
    assert!(long.chars().count() < 110 && long.ends_with("b = ? FOR UPDATE"), "{long}");
}

/// Each message begins with its kind, and has `|` for a zero. The server has declined TLS.
fn postgres(messages: &[&str]) -> Vec<u8> {
    let mut bytes = b"\0\0\0\x08\x04\xd2\x16\x2f\0\0\0\x09\0\x03\0\0\0".to_vec();
    for message in messages {
        bytes.push(message.as_bytes()[0]);
        bytes.extend((message.len() as u32 + 3).to_be_bytes());
        bytes.extend(message[1..].replace('|', "\0").bytes());
    }
    bytes
}

/// Streams, each with its labels. `!` marks what commits.
fn examples() -> [(Vec<u8>, &'static str); 4] {
    let long = VALUE.repeat(BUFFERED_BYTES_MAX / 5);
    let http = format!(
        "POST /v1/users/hunter2/pay?key=hunter HTTP/1.1\r\nContent-Length: {}\r\n\r\n{long}\
         PUT /mail/hunter@example.org HTTP/1.1\r\nTransfer-Encoding: chunked\r\n\r\n6\r\nGET / \r\n0\r\n\r\n\
         GET / HTTP/1.0\r\nAuthorization: hunter\r\n\r\n",
        long.len()
    );
    [
        (http.into_bytes(), "POST /v1/users/*/pay!; PUT /mail/*!; GET /"),
        (
            redis(&[
                "AUTH hunter:x",
                &format!("set lock:hunter {long}"),
                "HGETALL hunter",
                "MULTI",
                "INCR n",
                "EXEC",
            ]),
            "SET lock:*!; HGETALL; INCR; EXEC INCR!",
        ),
        (
            postgres(&[
                "phunter|",
                r#"Pa|INSERT INTO "public"."orders" VALUES ($1)|"#,
                "P|SELECT 1|",
                "B||",
                "E|",
                "QBEGIN|",
                &format!("B|a|{long}"),
                "E|",
                "S",
                "QROLLBACK TO a; COMMIT|",
                "B|a|",
                "E|",
                "QBEGIN; COMMIT|",
            ]),
            "INSERT orders; COMMIT orders!; INSERT orders!",
        ),
        (
            postgres(&[
                r"Q/* from hunter */ SELECT 'it''s from hunter', E'a''\' from hunter', $a$ $$ from hunter $a$ FROM a|",
                "Qselect (select max(n) from b) from c -- ; delete hunter\n for update|",
                "QWITH next AS (SELECT id FROM d FOR UPDATE) UPDATE ONLY e SET n = 1|",
                "QSELECT queue.take('hunter'); ALTER USER hunter PASSWORD 'hunter'|",
                &format!("QDELETE FROM f WHERE a = '; update {long}'|"),
            ]),
            "SELECT a; SELECT c; UPDATE e!; SELECT take(); ALTER!; DELETE f!",
        ),
    ]
}

fn labels(stream: &[u8], rng: &mut Rng) -> String {
    let mut decoder = Decoder::default();
    let mut labels = Vec::new();
    let longest = *rng.pick(&[30, 3_000]);
    for piece in stream.chunks(rng.between(1, longest) as usize) {
        labels.extend(decoder.parse(piece).into_iter().flatten());
        assert!(decoder.input.bytes.len() <= BUFFERED_BYTES_MAX);
    }
    let marked = labels.into_iter().map(|it| it.text + if it.access == Access::Write { "!" } else { "" });
    Vec::from_iter(marked).join("; ")
}

#[test]
fn labels_have_no_values_and_do_not_depend_on_how_a_stream_is_split() {
    for (stream, expected) in examples() {
        for seed in 0..30 {
            assert_eq!(labels(&stream, &mut Rng::new(seed)), expected, "{seed}");
        }
    }
}

#[test]
#[ignore = "long"]
fn damaged_streams_stay_within_the_bounds() {
    for (stream, _) in examples() {
        for seed in 0..200 {
            let mut rng = Rng::new(seed);
            let mut damaged = stream.clone();
            for _ in 0..4 {
                damaged[rng.below(300) as usize] = *rng.pick(b"\0\xff\xc3'\"$\\(;.9\n");
            }
            assert!(labels(&damaged, &mut rng).len() < 1_000, "{seed}");
            let mut decoder = Decoder::default();
            decoder.caller_sent(&stream[..20], false);
            let answer = decoder.callee_sent(&damaged[rng.below(300) as usize..300]);
            let may_be_incomplete = stream[0] == 0;
            assert!(answer.is_some() || may_be_incomplete, "{seed}");
        }
    }
}

#[test]
fn anything_else_consists_of_turns() {
    const TLS: &[u8] = b"\x16\x03\x01\x02\0\x01\0";
    for opening in
        [&b"AMQP\0\0\x09\x01"[..], b"PRI * HTTP/2.0\r\n", TLS, &postgres(&[])[..8], b"GET / HTTP/1.1\r\n\r\n"]
    {
        let mut decoder = Decoder::default();
        decoder.caller_sent(opening, false);
        decoder.callee_sent(b"S");
        let turns =
            [false, false, true].map(|follows_pause| decoder.caller_sent(TLS, follows_pause).is_some());
        assert_eq!(turns, [true, false, true], "{opening:?}");
    }
}

#[test]
fn commands_that_are_sent_together_are_named_by_their_writes() {
    let label = Decoder::default().caller_sent(&redis(&["GET a", "SET a 1", "DEL b", "SET c 1"]), false);
    assert_eq!(label.unwrap().text, "SET, DEL");
}

#[test]
fn inline_commands_of_redis_are_told_from_other_lines() {
    let label = |bytes: &[u8]| Decoder::default().caller_sent(bytes, false).map(|it| (it.text, it.access));
    assert_eq!(label(b"INCRBY sum:hunter 10\r\n"), Some(("INCRBY sum:*".to_owned(), Access::Write)));
    assert_eq!(label(b"GET hunter\r\n"), Some(("GET".to_owned(), Access::Read)));
    assert_eq!(label(b"GET /a HTTP/1.1\r\n\r\n"), Some(("GET /a".to_owned(), Access::Read)));
    assert_eq!(label(b"set a 0 0 6\r\nhunter\r\n").unwrap().1, Access::Unknown);
}

#[test]
fn an_interim_answer_of_http_is_no_answer() {
    let mut decoder = Decoder::default();
    decoder.caller_sent(b"POST / HTTP/1.1\r\n\r\n", false);
    assert!(decoder.callee_sent(b"HTTP/1.1 103 Early Hints\r\n\r\n").is_none());
    let answer = decoder.callee_sent(b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 500 No\r\n\r\n");
    assert!(answer.unwrap().is_error);
}

#[test]
fn calls_of_one_shape_from_different_code_have_different_variants() {
    let post =
        |body: &str| format!("POST / HTTP/1.1\r\nContent-Length: {}\r\n\r\n{body}", body.len()).into_bytes();
    let commit = |write: &str| postgres(&[&format!("QBEGIN; {write}; COMMIT|")]);
    let mysql = |write: &str| {
        vec![
            [&[write.len() as u8 + 1, 0, 0, 0, 3], write.as_bytes()].concat(),
            b"\x07\0\0\0\x03COMMIT".to_vec(),
        ]
    };
    for [poll, other] in [
        ["Action=ReceiveMessage", "Action=SendMessage"].map(|body| vec![post(body)]),
        ["DELETE FROM a", "INSERT INTO a VALUES (1)"].map(|write| vec![commit(write)]),
        ["DELETE FROM a", "INSERT INTO a VALUES (1)"].map(mysql),
    ] {
        let [poll, again, other] = [&poll, &poll, &other].map(|turns| {
            let mut decoder = Decoder::default();
            if turns.len() > 1 {
                decoder.callee_sent(b"the greeting of MySQL");
            }
            Vec::from_iter(turns.iter().filter_map(|turn| decoder.caller_sent(turn, true))).pop().unwrap()
        });
        assert_eq!(poll, again);
        assert_eq!(poll.shape, other.shape);
        assert_ne!(poll.variant, other.variant, "{}", poll.text);
    }
}
