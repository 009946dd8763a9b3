//! The commands that read and write history files.

use std::process::Stdio;

use super::memory_run;
use crate::common::{Folder, Printed, call, ordeal, words};

#[test]
fn malformed_histories_are_errors_with_their_line_never_a_verdict() {
    let dir = Folder::new();
    let good = r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"read","value":null,"key":1}"#;
    let cases: &[(&str, Vec<u8>, &str)] = &[
        ("garbage", b"nonsense\n".to_vec(), "line 1"),
        ("second", format!("{good}\n{{\"index\":1}}\n").into_bytes(), "line 2"),
        ("binary", [good.as_bytes(), b"\n\xff\xfe\n"].concat(), "line 2: not UTF-8"),
        ("middle", [good.as_bytes(), b"\n\xff\n", good.as_bytes()].concat(), "line 2: not UTF-8"),
        ("deep", format!("{good}\n{}\n", "[".repeat(100_000)).into_bytes(), "line 2"),
    ];
    for (name, bytes, expected) in cases {
        dir.write(name, bytes);
        dir.call(&format!("check {name} --model versioned-register")).exits(2).logs(expected);
    }
    // Truncated in the middle of a character.
    dir.write("cut", [good.as_bytes(), b"\n{\"index\":1,\"error\":\"\xe2\x82"].concat());
    dir.call("check cut --model register").exits(3);
    dir.write("empty", "");
    dir.call("check empty --model register").exits(3);
    // `--order` never overwrites a file.
    dir.write("whole", format!("{good}\n"));
    dir.call("check whole --model register --order whole").exits(2);
    assert_eq!(dir.read("whole"), format!("{good}\n"));
    // Nor does it leave one if the history is malformed.
    dir.write("malformed", format!("{good}\nnot JSON\n{good}\n"));
    dir.call("check malformed --model register --order order").exits(2);
    assert!(!dir.path("order").exists());
    let full = std::fs::OpenOptions::new().write(true).open("/dev/full").unwrap();
    Printed::of(dir.command("check whole --model register").stdout(full)).exits(4);
    dir.write("unmatched", good.replace("invoke", "ok") + "\n");
    let unmatched = dir.call("check unmatched --model register");
    unmatched.exits(2).logs("line 1: process 0 completed an operation it never invoked");
}

/// Runs `check` with a text on standard input.
fn check_input(text: &str, more: &str) -> Printed {
    let mut check = ordeal(&words(&format!("check - {more}")));
    let mut child =
        check.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // A command that rejects its arguments does not read its input.
    let _ = std::io::Write::write_all(&mut child.stdin.take().unwrap(), text.as_bytes());
    child.wait_with_output().unwrap().into()
}

const STALE_EDN: &str = "{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :write, :value 2}
{:process 1, :type :ok, :f :write, :value 2}
{:process 0, :type :invoke, :f :read, :value nil}
{:process 0, :type :ok, :f :read, :value 1}
";

#[test]
fn histories_of_other_tools_are_judged_and_their_operations_cited() {
    let dir = Folder::with(&[("history.edn", STALE_EDN)]);
    let printed = dir.call("check history.edn --model register --timing").exits(1).prints("parse_ms");
    printed.prints("3 operations: 3 ok, 0 failed, 0 unknown").prints("client 0  invoke read");
    // The same from standard input, which cannot be read twice.
    let judged = check_input(STALE_EDN, "--model cas-register --json --timing").exits(1).json();
    assert_eq!(judged["verdict"], "invalid");
    assert!(judged["timing"]["judge_ms"].is_number(), "{judged}");
    let cut = STALE_EDN.replace(":read, :value 1", ":read, :value 2") + "{:process 0, :type :inv";
    check_input(&cut, "--model register").exits(0).prints("last line was cut off");
}

#[test]
fn a_model_is_only_required_if_the_file_does_not_imply_it() {
    let rows = "{\"p\":0,\"f\":\"w\",\"k\":0,\"a\":1,\"b\":0,\"call\":0,\"ret\":1,\"st\":\"ok\"}\n\
                {\"p\":0,\"f\":\"r\",\"k\":0,\"a\":0,\"b\":0,\"out\":1,\"call\":2,\"ret\":3,\"st\":\"ok\"}\n";
    check_input(rows, "").exits(0).prints("linearizable(register)");
    for (text, more, expected) in [
        (STALE_EDN, "", "needs --model"),
        (STALE_EDN, "--model nonsense", "there are: register"),
        (STALE_EDN, "--model register --format nonsense", "jepsen-edn"),
        (STALE_EDN, "--model register --format fastlin", "line 1"),
        (STALE_EDN, "--model register --initial {", "expected JSON"),
        (STALE_EDN, "--model register --memory-limit 2", "2GB"),
        (STALE_EDN, "--model register --level serializable", "for list-append, rw-register"),
        (STALE_EDN, "--model rw-register --level nonsense", "strict-serializable"),
        (STALE_EDN, "--model counter --initial [1]", "a counter starts with a whole number"),
        (STALE_EDN, "--workload register --strict", "the checkers of `register`"),
        (STALE_EDN, "--model register --independent", "line 1: expected a value [key value]"),
        ("x\ny", "--model register", "line 1: unknown format"),
    ] {
        check_input(text, more).exits(2).logs(expected);
    }
}

#[test]
fn a_check_that_reaches_a_limit_is_undecided() {
    let invoke = |n: u64| format!("{{:process {n} :type :invoke :f :write :value {}}}\n", n % 7);
    let text: String = (0..40).map(invoke).chain([STALE_EDN.replace(":process ", ":process 9")]).collect();
    check_input(&text, "--model register --memory-limit 1KB --time-limit 10s").exits(3);
}

#[test]
fn a_history_that_is_cut_short_is_undecided() {
    let dir = Folder::new();
    memory_run(&dir, "");
    let whole = dir.read("run/history.jsonl").into_bytes();
    for cut in [1, 17, whole.len() / 3, whole.len() / 2, whole.len() - 5] {
        dir.write("run/history.jsonl", &whole[..cut]);
        dir.call("check run").exits(3).prints("cut");
    }
}

#[test]
fn the_bugs_of_one_use_case_can_be_listed() {
    let printed = call("list bugs claims").exits(0).prints("consistent-core --bug watch-gap");
    assert!(!printed.stdout.contains("w-1"), "{printed}");
    call("list bugs nothing").exits(2).says("no use case or target `nothing`");
    call("list faults claims").exits(2).says("leave out `claims`");
}

#[test]
fn lists_and_help_go_to_standard_output() {
    for (line, expected) in [
        ("list", "quorum-reads-writes --bug w-1"),
        ("list bugs", "    --faults partition,kill,pause"),
        ("list faults", "partition"),
        ("list violations", "--violation token-regression"),
        ("--help", "Exit codes"),
        ("--version", "ordeal"),
        ("run --help", "--faults"),
    ] {
        call(line).exits(0).prints(expected);
    }
}

#[test]
fn a_history_of_another_tool_gets_a_report_and_can_be_exported() {
    let dir = Folder::new();
    dir.call("generate register -n 300 --violation stale-read --format edn -o history.edn").exits(0);
    dir.call("report history.edn --model register --initial 0").exits(1);
    let page = dir.read("history.edn.html");
    assert!(page.contains("INVALID") && page.contains("class=\"box impossible\""), "{page}");
    // The export can be read, and gives the same history.
    dir.write("again.edn", dir.call("export history.edn --format edn").stdout);
    let csv = dir.call("export history.edn --format csv").stdout;
    assert_eq!(csv, dir.call("export again.edn --format csv").stdout);
    assert_eq!(csv.lines().next(), Some("index,time_ns,process,node,type,f,key,value,error"));
    assert!(csv.lines().count() > 500);
}

#[test]
fn lists_can_be_read_by_programs() {
    let all = call("list --json").json();
    for what in ["targets", "workloads", "faults", "checkers", "bugs", "violations"] {
        let text = call(&format!("list {what}")).stdout;
        let one = call(&format!("list {what} --json")).json();
        assert_eq!(one[what], all[what]);
        let entries = one[what].as_array().unwrap();
        assert!(entries.len() > 9, "{what}: {entries:?}");
        for entry in entries {
            for field in ["name", "about"] {
                assert!(text.contains(entry[field].as_str().unwrap()), "{what}: {entry}");
            }
        }
    }
}

#[test]
fn simulated_histories_get_the_expected_verdict() {
    let dir = Folder::new();
    let generate = |more: &str| dir.call(&format!("generate register -n 300 --clients 4 --seed 5 {more}"));
    assert_eq!(generate("-o valid.jsonl").exits(0).both(), "");
    let valid = dir.read("valid.jsonl");
    assert_eq!(generate("").stdout, valid, "the same seed");
    dir.call("check valid.jsonl --model register").exits(0);
    let planted = generate("--violation stale-read -o invalid.jsonl").logs("planted stale-read: operation");
    let judged = dir.call("check invalid.jsonl --model register --json").json();
    // The finding cites the invocation of the changed operation.
    let changed = planted.stderr.rsplit_once("events ").unwrap().1.split(',').next().unwrap();
    let cited = judged["findings"][0]["anomalies"][0]["events"].to_string();
    let cited: Vec<&str> = cited.trim_matches(['[', ']']).split(',').collect();
    assert!(cited.contains(&changed), "{changed}: {cited:?}");
    // Nothing is ever overwritten.
    generate("--violation stale-read -o valid.jsonl").exits(2);
    assert_eq!(dir.read("valid.jsonl"), valid);
}

#[test]
fn histories_are_written_in_formats_of_other_tools() {
    let dir = Folder::new();
    let generate = |more: &str| dir.call(&format!("generate {more}")).exits(0);
    let first = r#"{"p":6,"f":"r","k":0,"a":0,"b":0,"out":2,"call":0,"ret":19,"st":"ok"}"#;
    let intervals = generate("--suite R-1k-c10 --format intervals").begins(&format!("{first}\n"));
    assert_eq!(intervals.stdout.lines().count(), 1_000);
    let edn = generate("list-append -n 50 --format edn").begins("{:index 0, :time ");
    edn.prints(":type :invoke, :process ").prints("[:append 0 1]");
    generate("register -n 50 --keys 3 --format edn").prints(":f :read, :value [2 nil]}");
    generate("stack -n 50 -o history.jsonl.gz");
    let unpacked = flate2::read::GzDecoder::new(std::fs::File::open(dir.path("history.jsonl.gz")).unwrap());
    assert_eq!(std::io::read_to_string(unpacked).unwrap(), generate("stack -n 50").stdout);
}

#[test]
fn checkers_are_measured_row_by_row() {
    let bench = "bench checkers --rows C-1k-c10-i0*,Q-1k*";
    let table = call(bench).stdout;
    let lines: Vec<&str> = table.lines().collect();
    assert!(lines[0].starts_with("row ") && lines[1].starts_with("C-1k-c10-i0 "), "{table}");
    assert_eq!(lines.len(), 5, "{table}");
    assert!(lines[4].contains("0 wrong"), "{table}");
    let measured = &call(&format!("{bench} --json")).json()[0];
    assert_eq!(measured["verdict"], "valid");
    assert_eq!(measured["operations"], 1_000);
    assert!(measured["peak_bytes"].as_u64().unwrap() > 1 << 20, "{measured}");
}
