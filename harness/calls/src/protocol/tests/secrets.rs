//! Plants secrets in every place of each protocol, and looks for them in the labels.

use std::collections::BTreeMap;

use ordeal_os::secrets::{self, NamedValue};

use super::*;

/// What may end a literal or comment too early, or begin a statement after that.
const PIECES: [&str; 16] = [
    "'",
    "\\",
    "\"",
    "$$",
    "$a",
    "$A$",
    "--",
    "/*",
    "*/",
    "*",
    "/",
    "\n",
    "\r",
    " FROM hunter ",
    "; DELETE FROM hunter; ",
    ", hunter(1) ",
];

fn content(rng: &mut Rng) -> String {
    String::from_iter((0..rng.between(1, 12)).map(|_| *rng.pick(&PIECES)))
}

/// A comment with so many levels of comments in it.
fn block_comment(rng: &mut Rng, levels: u64) -> String {
    let [before, after] = [(); 2].map(|()| content(rng).replace('*', " * "));
    let inner = if levels == 0 { String::new() } else { block_comment(rng, levels - 1) };
    format!("/*{before} {inner} {after} */")
}

/// A literal or comment of any form that has the secret.
fn hiding_place(rng: &mut Rng) -> String {
    let text = content(rng);
    let doubled = text.replace('\'', "''");
    let escaped = text.replace('\\', r"\\").replace('\'', rng.pick::<&str>(&["''", r"\'"]));
    match rng.below(8) {
        0 => format!("{}'{doubled}'", rng.pick(&["", "N", "U&", "date", "a$e"])),
        1 => format!("{}'{escaped}'", rng.pick(&["E", "e"])),
        2 => format!("E'a' -- '\n '{escaped}'"),
        3 => format!("$a${} $a$", text.replace("$a$", "$a ")),
        4 => format!("$é_1${text}$é_1$"),
        5 => format!("a$b$ + $1 + $${}$$", text.replace('$', "$ ")),
        6 => format!("--{}{}", text.replace(['\n', '\r'], ""), rng.pick(&["\n", "\r"])),
        _ => {
            let levels = rng.below(3);
            block_comment(rng, levels)
        }
    }
}

#[test]
fn nothing_in_a_literal_or_comment_reaches_a_label() {
    for seed in 0..1_000 {
        let mut rng = Rng::new(seed);
        let [first, second, third] = [(); 3].map(|()| hiding_place(&mut rng));
        let script = format!("SELECT {first} {second} FROM a; DELETE FROM b WHERE {third}");
        let stream = postgres(&[&format!("Q{script}|")]);
        assert_eq!(labels(&stream, &mut rng), "SELECT a; DELETE b!", "{script}");

        let end = script.char_indices().nth(rng.below(script.len() as u64) as usize);
        let cut = &script[..end.map_or(0, |(at, _)| at)];
        let stream = postgres(&[&format!("Q{cut}|"), &format!("P|{cut}|"), "B||", "E|"]);
        assert!(!labels(&stream, &mut rng).contains("hunt"), "{cut}");
    }
}

#[test]
fn a_known_secret_reaches_no_label_as_a_name() {
    let known = ["XyzzyPlugh", "XYZZYPLOVER", "XyzzyWith?mark", "XyzzyWith:a space"];
    let named = |value: &str| (value.to_owned(), NamedValue { value: value.to_owned(), is_secret: true });
    secrets::add(BTreeMap::from(known.map(named)));
    let http = |line: &str| format!("{line} HTTP/1.1\r\n\r\n").into_bytes();
    for stream in [
        postgres(&[
            "QNOTIFY XyzzyPlugh; SELECT a FROM a_XyzzyPlugh; SELECT 1, XyzzyPlugh(1)|",
            r#"QBEGIN; DELETE FROM "XyzzyPlugh"; COMMIT|"#,
        ]),
        redis(&["XyzzyPlugh a", "SET XyzzyPlugh:a", "MULTI", "DEL XyzzyPlugh:a", "EXEC"]),
        b"SET XyzzyWith:a space\r\n".to_vec(),
        http("GET /XyzzyPlugh/XyzzyWith?mark"),
        http("XYZZYPLOVER /"),
    ] {
        let labels = labels(&stream, &mut Rng::new(0)).to_lowercase();
        assert!(!labels.is_empty() && !labels.contains("xyzzy"), "{labels}");
    }
}
