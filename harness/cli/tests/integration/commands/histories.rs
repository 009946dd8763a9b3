//! The commands that read and write history files.

use super::*;

#[test]
fn malformed_histories_are_errors_with_their_line_never_a_verdict() {
    let dir = tempfile::tempdir().unwrap();
    let good = r#"{"index":0,"time":1,"process":0,"type":"invoke","f":"read","value":null,"key":1}"#;
    let cases: &[(&str, Vec<u8>, &str)] = &[
        ("garbage", b"nonsense\n".to_vec(), "line 1"),
        ("second", format!("{good}\n{{\"index\":1}}\n").into_bytes(), "line 2"),
        ("binary", [good.as_bytes(), b"\n\xff\xfe\n"].concat(), "line 2: not UTF-8"),
        ("middle", [good.as_bytes(), b"\n\xff\n", good.as_bytes()].concat(), "line 2: not UTF-8"),
        ("deep", format!("{good}\n{}\n", "[".repeat(100_000)).into_bytes(), "line 2"),
    ];
    for (name, bytes, expected) in cases {
        let path = dir.path().join(name);
        std::fs::write(&path, bytes).unwrap();
        let printed = output(&["check", path.to_str().unwrap(), "--model", "versioned-register"]);
        assert_eq!(code(&printed), 2, "{name}: {}", stderr(&printed));
        assert!(stderr(&printed).contains(expected), "{name}: {}", stderr(&printed));
    }
    // Truncated in the middle of a character.
    let cut = dir.path().join("cut");
    std::fs::write(&cut, [good.as_bytes(), b"\n{\"index\":1,\"error\":\"\xe2\x82"].concat()).unwrap();
    let printed = output(&["check", cut.to_str().unwrap(), "--model", "register"]);
    assert_eq!(code(&printed), 3, "{}{}", stdout(&printed), stderr(&printed));
    // `--order` never overwrites a file.
    let whole = dir.path().join("whole");
    std::fs::write(&whole, good.to_owned() + "\n").unwrap();
    let (path, before) = (whole.to_str().unwrap(), std::fs::read(&whole).unwrap());
    let printed = output(&["check", path, "--model", "register", "--order", path]);
    assert_eq!(code(&printed), 2, "{}", stderr(&printed));
    assert_eq!(std::fs::read(&whole).unwrap(), before);
    // Nor does it leave one if the history is malformed.
    let (malformed, order) = (dir.path().join("malformed"), dir.path().join("order"));
    std::fs::write(&malformed, format!("{good}\nnot JSON\n{good}\n")).unwrap();
    let [from, to] = [&malformed, &order].map(|path| path.to_str().unwrap());
    let printed = output(&["check", from, "--model", "register", "--order", to]);
    assert_eq!((code(&printed), order.exists()), (2, false), "{}", stderr(&printed));
    let full = std::fs::OpenOptions::new().write(true).open("/dev/full").unwrap();
    let untold = ordeal(&["check", path, "--model", "register"]).stdout(full).output().unwrap();
    assert_eq!(code(&untold), 4, "{}", stderr(&untold));
    let empty = dir.path().join("empty");
    std::fs::write(&empty, "").unwrap();
    let printed = output(&["check", empty.to_str().unwrap(), "--model", "register"]);
    assert_eq!(code(&printed), 3, "nothing was judged: {}", stdout(&printed));
    let unmatched = dir.path().join("unmatched");
    std::fs::write(&unmatched, good.replace("invoke", "ok") + "\n").unwrap();
    let printed = output(&["check", unmatched.to_str().unwrap(), "--model", "register"]);
    assert_eq!(code(&printed), 2, "no history at all: {}", stdout(&printed));
    assert!(stderr(&printed).contains("line 1: process 0 completed an operation it never invoked"));
}

/// Runs `check` with a text on standard input.
fn check_input(text: &str, more: &[&str]) -> Output {
    let mut args = vec!["check", "-"];
    args.extend(more);
    let mut child =
        ordeal(&args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // A command that rejects its arguments does not read its input.
    let _ = std::io::Write::write_all(&mut child.stdin.take().unwrap(), text.as_bytes());
    child.wait_with_output().unwrap()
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
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("history.edn");
    std::fs::write(&file, STALE_EDN).unwrap();
    let printed = output(&["check", file.to_str().unwrap(), "--model", "register", "--timing"]);
    assert_eq!(code(&printed), 1, "{}{}", stdout(&printed), stderr(&printed));
    let text = stdout(&printed);
    assert!(text.contains("3 operations: 3 ok, 0 failed, 0 unknown"), "{text}");
    assert!(text.contains("client 0  invoke read") && text.contains("parse_ms"), "{text}");
    // The same from standard input, which cannot be read twice.
    let printed = check_input(STALE_EDN, &["--model", "cas-register", "--json", "--timing"]);
    assert_eq!(code(&printed), 1, "{}{}", stdout(&printed), stderr(&printed));
    let judged: Value = serde_json::from_str(&stdout(&printed)).unwrap();
    assert_eq!(judged["verdict"], "invalid");
    assert!(judged["timing"]["judge_ms"].is_number(), "{judged}");
    let cut = &STALE_EDN[..STALE_EDN.len() - 60];
    let printed = check_input(cut, &["--model", "register"]);
    assert_eq!(code(&printed), 0, "{}{}", stdout(&printed), stderr(&printed));
    assert!(stdout(&printed).contains("last line was cut off"), "{}", stdout(&printed));
}

#[test]
fn a_model_is_only_required_if_the_file_does_not_imply_it() {
    let rows = "{\"p\":0,\"f\":\"w\",\"k\":0,\"a\":1,\"b\":0,\"call\":0,\"ret\":1,\"st\":\"ok\"}\n\
                {\"p\":0,\"f\":\"r\",\"k\":0,\"a\":0,\"b\":0,\"out\":1,\"call\":2,\"ret\":3,\"st\":\"ok\"}\n";
    let printed = check_input(rows, &[]);
    assert_eq!(code(&printed), 0, "{}{}", stdout(&printed), stderr(&printed));
    assert!(stdout(&printed).contains("linearizable(register)"), "{}", stdout(&printed));
    for (text, more, expected) in [
        (STALE_EDN, &[][..], "needs --model"),
        (STALE_EDN, &["--model", "nonsense"], "there are: register"),
        (STALE_EDN, &["--model", "register", "--format", "nonsense"], "jepsen-edn"),
        (STALE_EDN, &["--model", "register", "--format", "fastlin"], "line 1"),
        (STALE_EDN, &["--model", "register", "--initial", "{"], "expected JSON"),
        (STALE_EDN, &["--model", "register", "--memory-limit", "2"], "2GB"),
        (STALE_EDN, &["--model", "register", "--level", "serializable"], "for list-append, rw-register"),
        (STALE_EDN, &["--model", "rw-register", "--level", "nonsense"], "strict-serializable"),
        (STALE_EDN, &["--model", "counter", "--initial", "[1]"], "a counter starts with a whole number"),
        (STALE_EDN, &["--workload", "register", "--strict"], "the checkers of `register`"),
        (STALE_EDN, &["--model", "register", "--independent"], "line 1: expected a value [key value]"),
        ("x\ny", &["--model", "register"], "line 1: unknown format"),
    ] {
        let printed = check_input(text, more);
        assert_eq!(code(&printed), 2, "{more:?}: {}{}", stdout(&printed), stderr(&printed));
        assert!(stderr(&printed).contains(expected), "{more:?}: {}", stderr(&printed));
    }
}

#[test]
fn a_check_that_reaches_a_limit_is_undecided() {
    let invoke = |n: u64| format!("{{:process {n} :type :invoke :f :write :value {}}}\n", n % 7);
    let text: String = (0..40).map(invoke).chain([STALE_EDN.replace(":process ", ":process 9")]).collect();
    let printed =
        check_input(&text, &["--model", "register", "--memory-limit", "1KB", "--time-limit", "10s"]);
    assert_eq!(code(&printed), 3, "{}{}", stdout(&printed), stderr(&printed));
}

#[test]
fn a_history_cut_at_any_byte_can_still_be_judged() {
    let dir = tempfile::tempdir().unwrap();
    let (run, _) = memory_run(dir.path(), &[]);
    let whole = std::fs::read(run.join("history.jsonl")).unwrap();
    for cut in [1, 17, whole.len() / 3, whole.len() / 2, whole.len() - 5] {
        std::fs::write(run.join("history.jsonl"), &whole[..cut]).unwrap();
        let printed = output(&["check", run.to_str().unwrap()]);
        assert_eq!(code(&printed), 3, "cut short is undecided: {}{}", stdout(&printed), stderr(&printed));
        assert!(stdout(&printed).contains("cut"), "{}", stdout(&printed));
    }
}

#[test]
fn lists_and_help_go_to_standard_output() {
    for (args, expected) in [
        (vec!["list"], "quorum-reads-writes --bug w-1"),
        (vec!["list", "bugs"], "    --faults partition,kill,pause"),
        (vec!["list", "faults"], "partition"),
        (vec!["list", "violations"], "--violation token-regression"),
        (vec!["--help"], "Exit codes"),
        (vec!["--version"], "ordeal"),
        (vec!["run", "--help"], "--faults"),
    ] {
        let printed = output(&args);
        assert_eq!(code(&printed), 0, "{args:?}");
        assert!(stdout(&printed).contains(expected), "{args:?}: {}", stdout(&printed));
    }
}

#[test]
fn a_history_of_another_tool_gets_a_report_and_can_be_exported() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("history.edn");
    let name = file.to_str().unwrap();
    let made = output(&[
        "generate",
        "register",
        "-n",
        "300",
        "--violation",
        "stale-read",
        "--format",
        "edn",
        "-o",
        name,
    ]);
    assert_eq!(code(&made), 0, "{}", stderr(&made));
    let reported = output(&["report", name, "--model", "register", "--initial", "0"]);
    assert_eq!(code(&reported), 1, "{}", stderr(&reported));
    let page = std::fs::read_to_string(dir.path().join("history.edn.html")).unwrap();
    assert!(page.contains("INVALID") && page.contains("class=\"box impossible\""), "{page}");
    // The export can be read, and gives the same history.
    let exported = dir.path().join("again.edn");
    std::fs::write(&exported, output(&["export", name, "--format", "edn"]).stdout).unwrap();
    let [first, again] =
        [name, exported.to_str().unwrap()].map(|file| output(&["export", file, "--format", "csv"]));
    assert_eq!(stdout(&first), stdout(&again));
    assert_eq!(stdout(&first).lines().next(), Some("index,time_ns,process,node,type,f,key,value,error"));
    assert!(stdout(&first).lines().count() > 500);
}

#[test]
fn lists_can_be_read_by_programs() {
    let all: Value = serde_json::from_str(&stdout(&output(&["list", "--json"]))).unwrap();
    for what in ["targets", "workloads", "faults", "checkers", "bugs", "violations"] {
        let text = stdout(&output(&["list", what]));
        let one: Value = serde_json::from_str(&stdout(&output(&["list", what, "--json"]))).unwrap();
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
    let dir = tempfile::tempdir().unwrap();
    let file = |name: &str| dir.path().join(name).to_str().unwrap().to_owned();
    let generate = |more: &[&str]| {
        let mut args = vec!["generate", "register", "-n", "300", "--clients", "4", "--seed", "5"];
        args.extend(more);
        output(&args)
    };
    let (valid, invalid) = (file("valid.jsonl"), file("invalid.jsonl"));
    let printed = generate(&["-o", &valid]);
    assert_eq!((code(&printed), stdout(&printed), stderr(&printed)), (0, String::new(), String::new()));
    assert_eq!(stdout(&generate(&[])), std::fs::read_to_string(&valid).unwrap(), "the same seed");
    assert_eq!(code(&output(&["check", &valid, "--model", "register"])), 0);
    let printed = generate(&["--violation", "stale-read", "-o", &invalid]);
    assert!(stderr(&printed).contains("planted stale-read: operation"), "{}", stderr(&printed));
    let judged = stdout(&output(&["check", &invalid, "--model", "register", "--json"]));
    let judged: Value = serde_json::from_str(&judged).unwrap();
    // The finding cites the invocation of the changed operation.
    let planted = stderr(&printed).rsplit_once("events ").unwrap().1.to_owned();
    let changed = planted.split(',').next().unwrap();
    let cited = judged["findings"][0]["anomalies"][0]["events"].to_string();
    let cited: Vec<&str> = cited.trim_matches(['[', ']']).split(',').collect();
    assert!(cited.contains(&changed), "{changed}: {cited:?}");
    // Nothing is ever overwritten.
    let before = std::fs::read(&valid).unwrap();
    assert_eq!(code(&generate(&["--violation", "stale-read", "-o", &valid])), 2);
    assert_eq!(std::fs::read(&valid).unwrap(), before);
}

#[test]
fn histories_are_written_in_formats_of_other_tools() {
    let dir = tempfile::tempdir().unwrap();
    let printed = |args: &[&str]| {
        let printed = output(&[&["generate"], args].concat());
        assert_eq!(code(&printed), 0, "{args:?}: {}", stderr(&printed));
        stdout(&printed)
    };
    let intervals = printed(&["--suite", "R-1k-c10", "--format", "intervals"]);
    assert_eq!(
        intervals.lines().next().unwrap(),
        r#"{"p":6,"f":"r","k":0,"a":0,"b":0,"out":2,"call":0,"ret":19,"st":"ok"}"#
    );
    assert_eq!(intervals.lines().count(), 1_000);
    let edn = printed(&["list-append", "-n", "50", "--format", "edn"]);
    assert!(edn.starts_with("{:index 0, :time "), "{edn}");
    assert!(edn.contains(":type :invoke, :process ") && edn.contains("[:append 0 1]"), "{edn}");
    let keyed = printed(&["register", "-n", "50", "--keys", "3", "--format", "edn"]);
    assert!(keyed.contains(":f :read, :value [2 nil]}"), "{keyed}");
    let packed = dir.path().join("history.jsonl.gz");
    printed(&["stack", "-n", "50", "-o", packed.to_str().unwrap()]);
    let unpacked = flate2::read::GzDecoder::new(std::fs::File::open(packed).unwrap());
    assert_eq!(std::io::read_to_string(unpacked).unwrap(), printed(&["stack", "-n", "50"]));
}

#[test]
fn checkers_are_measured_row_by_row() {
    let rows = ["bench", "checkers", "--rows", "C-1k-c10-i0*,Q-1k*"];
    let printed = output(&rows);
    let table = stdout(&printed);
    let lines: Vec<&str> = table.lines().collect();
    assert!(lines[0].starts_with("row ") && lines[1].starts_with("C-1k-c10-i0 "), "{table}");
    assert_eq!(lines.len(), 5, "{table}");
    assert!(lines[4].contains("0 wrong"), "{table}");
    let json = stdout(&output(&[&rows[..], &["--json"]].concat()));
    let measured: Value = serde_json::from_str(&json).unwrap();
    assert_eq!(
        (measured[0]["verdict"].as_str(), measured[0]["operations"].as_u64()),
        (Some("valid"), Some(1_000))
    );
    assert!(measured[0]["peak_bytes"].as_u64().unwrap() > 1 << 20, "{json}");
}
