//! Files with unusual orders, names, encodings and line ends.

use super::*;

#[test]
fn history_txt_reads_like_edn() {
    let text =
        "0\t:invoke\t:write\t:a\n:nemesis\t:info\t:start\t{:n1 #{:n2}}\n0\t:info\t:write\t:a\ttimed out\n";
    let (profile, ops, summary) = read(text);
    assert_eq!((profile.format, profile.null_is_unknown, summary.info), (Format::JepsenText, true, 1));
    assert_eq!(ops.iter().map(brief).collect::<Vec<_>>(), [r#"0 write - ":a" - 0 open"#]);
}

#[test]
fn clients_may_have_names() {
    let line =
        |process: &str, kind: &str| format!("{{:process {process}, :type {kind}, :f :read, :value 1}}\n");
    let named = [line("\"c7\"", ":invoke"), line("\"web\"", ":invoke"), line("\"c7\"", ":ok")].concat();
    assert_eq!(placed(&named), ["7 read - 1 1 0 2", "0 read - 1 - 1 open"]);
    // Different clients never share a number, whichever comes first.
    let mixed =
        ["0", "\"web\"", "1", "\"c0\""].map(|process| line(process, ":invoke")).concat() + &line("1", ":ok");
    assert_eq!(read(&mixed).1.iter().map(|op| op.process).collect::<Vec<_>>(), [2, 0, 1, 3]);
    let never = error(&line("\"c7\"", ":ok"));
    assert!(never.why.contains("process c7 completed an operation it never invoked"), "{never}");
}

#[test]
fn a_file_with_one_client_after_another_is_sorted_by_time() {
    let line = |process: u64, kind: &str, time: u64| {
        format!("{{:process {process}, :type {kind}, :f :read, :value 1, :time {time}}}\n")
    };
    let first = [line(0, ":invoke", 10), line(0, ":ok", 60)].concat();
    let second = [line(1, ":invoke", 30), line(1, ":ok", 40)].concat();
    let (_, ops, summary) = read(&(first.clone() + &second));
    assert_eq!(halved(&ops), ["1 read - 1 1 1 2", "0 read - 1 1 0 3"]);
    assert!(summary.notes[0].contains("time goes back in line 3"), "{summary:?}");
    let touching = read(&[first.clone(), second, line(1, ":invoke", 60)].concat()).1;
    assert!(Some(touching[2].call) < touching[1].ret, "{touching:?}");
    // These completions have the stamps of their invocations.
    let copied = [line(0, ":invoke", 10), line(1, ":invoke", 20), line(1, ":ok", 20), line(0, ":ok", 10)];
    assert_eq!(placed(&copied.concat()), ["1 read - 1 1 1 2", "0 read - 1 1 0 3"]);
    // Time stamps may be taken slightly late.
    let late = [first, line(1, ":invoke", 50), line(0, ":invoke", 70), line(1, ":ok", 80)].concat();
    assert_eq!(read(&late).1.len(), 3);
}

#[test]
fn reads_marked_as_final_belong_to_the_phase_of_final_reads() {
    use ordeal_core::Phases;
    let text = "{:process 0, :type :invoke, :f :add, :value 1}\n{:process 0, :type :ok, :f :add, :value 1}\n\
                {:process 0, :type :invoke, :f :read, :value nil, :final? true}\n";
    let mut phases = Phases::default();
    let mut finals = Vec::new();
    let reader = open(text.as_bytes(), &ReadOptions::default()).unwrap();
    let taken = reader.read(&mut |item| match item {
        Item::Operation(op) => finals.push(phases.is_final(op.invoke)),
        Item::Other(event) => phases.take(event),
    });
    assert!(taken.is_ok());
    assert_eq!(finals, [false, true]);
}

#[test]
fn utf_16_and_padded_archives_are_read() {
    let text = event(0, 1, 0, "invoke", "null") + &event(1, 2, 0, "ok", "\"é\"");
    let utf16: Vec<u8> = [0xfeff].into_iter().chain(text.encode_utf16()).flat_map(u16::to_le_bytes).collect();
    let ops = read_with(&utf16, &ReadOptions::default()).unwrap().1;
    assert_eq!(ops.iter().map(brief).collect::<Vec<_>>(), briefs(&text));
    let error = read_with(&utf16[2..], &ReadOptions::default()).err().unwrap();
    assert!(error.to_string().contains("without a byte order mark"), "{error}");
    let mut padded = gzip(text.as_bytes());
    padded.extend([0; 700]);
    assert_eq!(read_with(&padded, &ReadOptions::default()).unwrap().1.len(), 1);
}

#[test]
fn aborted_transactions_of_plume_have_failed() {
    let lines = briefs("w(3,4,0,-1)\nw(1,2,5,7)\nr(1,2,6,8)\nw(1,3,5,7)\n");
    assert_eq!(lines.len(), 3);
    assert!(lines[0].starts_with(r#"5 txn 7 [["w",1,2],["w",1,3]]"#), "{lines:?}");
    assert!(lines[2].ends_with("failed"), "{lines:?}");
}

#[test]
fn operations_logged_at_their_end_overlap_according_to_their_timestamps() {
    let logged_late = lines(&[
        (0, "invoke", "2", ",\"time\":0.1"),
        (0, "ok", "2", ",\"time\":0.9"),
        (1, "invoke", "null", ",\"time\":0.5"),
        (1, "r-ok", "1", ",\"time\":1.2"),
        (0, "invoke", "null", ",\"time\":1.0"),
        (0, "r-ok", "2", ",\"time\":1.1"),
    ]);
    assert_eq!(placed(&logged_late), ["0 write - 2 2 0 2", "0 read - null 2 3 4", "1 read - null 1 1 5"]);
}

#[test]
fn a_file_that_is_not_in_time_order_is_refused() {
    for (events, expected) in [
        ([(0, "invoke", "1", ",\"index\":2"), (0, "ok", "1", ",\"index\":1")], "the index 1 comes after 2"),
        ([(0, "invoke", "1", ",\"time\":2"), (0, "ok", "1", ",\"time\":1")], "time goes back"),
    ] {
        let refused = error(&lines(&events));
        assert!(refused.line == 2 && refused.why.contains(expected), "{refused}");
    }
}

#[test]
fn a_missing_value_is_not_taken_from_the_next_line() {
    let text = "0 :invoke :write 1\n0 :ok :write 1\n1 :invoke :read\n1 :ok :read 7\n";
    assert_eq!(placed(text), ["0 write - 1 1 0 1", "1 read - null 7 2 3"]);
    let (_, _, cut) = read(text.trim_end());
    assert!(cut.notes.iter().any(|note| note.contains("its last value may be wrong")), "{cut:?}");
}

#[test]
fn an_event_that_is_too_late_for_sorting_is_refused() {
    let huge = format!("[{}0]", "0,".repeat(1 << 21));
    let refused = error(&lines(&[(0, "invoke", &huge, ",\"time\":5"), (1, "invoke", "1", ",\"time\":4")]));
    assert!(refused.line == 2 && refused.why.contains("sort its lines by `time`"), "{refused}");
}

#[test]
fn lines_may_end_in_any_way() {
    for (format, text) in samples() {
        for end in ["\r", "\r\n"] {
            assert_eq!(read(&text.replace('\n', end)), read(&text), "{format:?} {end:?}");
        }
    }
}

#[test]
fn an_error_of_several_lines_hides_no_event() {
    let text = "0\t:invoke\t:write\t1\n0\t:info\t:write\t1\tgave up:\n\n3 hosts; \"{\n :type :ok\n";
    assert_eq!(
        placed(&format!("{text}1\t:invoke\t:read\tnil\n")),
        ["0 write - 1 - 0 open", "1 read - null - 2 open"]
    );
    assert_eq!(error(&format!("{text}1\t:invok\t:read\tnil\n")).line, 6);
    assert_eq!(error("0\t:invoke\t:write\t1\nnonsense\n").line, 2);
}
