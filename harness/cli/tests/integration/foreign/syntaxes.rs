//! The same history gets the same verdict as EDN, as a JSON array and as JSON lines, whatever habits its writer has.

use std::collections::BTreeMap;
use std::io::Cursor;
use std::path::Path;

use ordeal_checkers::{JUDGES, JudgeEntry, MODELS, Options, Renamed};
use ordeal_core::{Event, EventKind, History, Phases, Rng, Verdict};
use ordeal_formats::{ReadOptions, Reader};
use ordeal_judge::judge_history;
use serde_json::{Value, json};

/// The number of random variants of each golden history.
const VARIANTS: u64 = 8;

/// The golden histories of a checker whose events pair up.
fn golden(name: &str) -> BTreeMap<String, History> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../checkers/golden").join(name);
    let entries = |folder: &Path| folder.read_dir().unwrap().map(|entry| entry.unwrap().path());
    let read = |file: &Path| History::parse(&std::fs::read_to_string(file).unwrap()).unwrap();
    let files = entries(&folder).flat_map(|verdict| entries(&verdict));
    let named = files.map(|file| (file.strip_prefix(&folder).unwrap().display().to_string(), read(&file)));
    named.filter(|(_, history)| history.operations().is_ok()).collect()
}

/// Gives one operation the answer of another.
fn mutate(history: &mut History, rng: &mut Rng) {
    let mut answers: Vec<&mut Event> =
        history.events.iter_mut().filter(|event| event.kind == EventKind::Ok).collect();
    rng.shuffle(&mut answers);
    if let [one, other, ..] = &mut *answers {
        one.value = other.value.clone();
    }
}

/// The events of clients, as a tool writes them that has each habit with this probability.
fn written(history: &History, rng: &mut Rng, probability: f64) -> Vec<Value> {
    let [no_index, other_time, names, no_function, no_nulls, vector_keys, short_reads] =
        [(); 7].map(|()| rng.chance(probability));
    let (phases, clock) = (Phases::of(history), rng.below(3));
    let write = |(index, event): (u32, &Event)| {
        let mut map = json!(event);
        map["index"] = if no_index { Value::Null } else { json!(index) };
        map["time"] = match clock {
            _ if !other_time => json!(index),
            0 => json!(-1),
            1 => json!(f64::from(index) / 4.0),
            _ => Value::Null,
        };
        if let Some(client) = event.process.client().filter(|client| names && client % 2 == 1) {
            map["process"] = json!(format!("client {client} of many"));
        }
        if no_function && event.kind != EventKind::Invoke {
            map["f"] = Value::Null;
        }
        if vector_keys && event.key.is_some() {
            map["key"] = json!(["table", event.key]);
        }
        if short_reads && event.kind != EventKind::Ok {
            let steps = map["value"].as_array_mut().into_iter().flatten();
            steps.filter(|step| step[0] == "r").for_each(|step| *step = json!(["r", step[1]]));
        }
        if phases.is_final(event) {
            map["final?"] = json!(true);
        }
        map.as_object_mut().unwrap().retain(|_, value| !(no_nulls && value.is_null()));
        map
    };
    (0..).zip(history.events.iter().filter(|event| event.process.client().is_some())).map(write).collect()
}

/// A value as Clojure writes it, with keywords for plain words if `keywords`.
pub(super) fn edn(value: &Value, keywords: bool) -> String {
    match value {
        Value::Null => "nil".to_owned(),
        Value::String(word)
            if keywords && !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase()) =>
        {
            format!(":{word}")
        }
        Value::Array(items) => {
            format!("[{}]", items.iter().map(|item| edn(item, keywords)).collect::<Vec<_>>().join(" "))
        }
        Value::Object(fields) => {
            let field = |(name, field): (&String, &Value)| {
                let has_steps =
                    ["r", "w", "append", "read", "write", "send", "poll"].iter().any(|f| field[0][0] == *f);
                format!(":{name} {}", edn(field, keywords || has_steps || name == "type" || name == "f"))
            };
            format!("{{{}}}", fields.iter().map(field).collect::<Vec<_>>().join(", "))
        }
        other => other.to_string(),
    }
}

fn verdict(entry: &JudgeEntry, text: &str) -> Verdict {
    let reader = Reader::open(Box::new(Cursor::new(text.to_owned())), &ReadOptions::default()).unwrap();
    let checker = entry.held(&Options::default(), Renamed::new()).unwrap();
    judge_history(reader, &[checker], false).unwrap_or_else(|e| panic!("{e}: {text}")).findings[0].verdict
}

#[test]
#[ignore = "long"]
fn the_verdict_depends_neither_on_the_syntax_nor_on_the_habits_of_the_writer() {
    let mut verdicts: BTreeMap<Verdict, u64> = BTreeMap::new();
    let models = MODELS.iter().map(|entry| (entry, format!("linearizable-{}", entry.about.name)));
    for (entry, folder) in models.chain(JUDGES.iter().map(|entry| (entry, entry.about.name.to_owned()))) {
        for (file, mut history) in golden(&folder) {
            for seed in 0..VARIANTS {
                let rng = &mut Rng::fork(seed, &file);
                if seed >= VARIANTS / 2 {
                    mutate(&mut history, rng);
                }
                let expected = verdict(entry, &json!(written(&history, rng, 0.0)).to_string());
                let (events, end) = (written(&history, rng, 0.3), *rng.pick(&["\n", "\r\n", "\r"]));
                let lines = |write: fn(&Value) -> String| {
                    events.iter().map(|event| write(event) + end).collect::<String>()
                };
                for text in [
                    lines(|event| edn(event, false)),
                    format!("{:#}", json!(events)),
                    lines(Value::to_string),
                ] {
                    assert_eq!(
                        verdict(entry, &text),
                        expected,
                        "{folder}/{file}:\n{}",
                        text.replace('\r', "\n")
                    );
                }
                *verdicts.entry(expected).or_default() += 1;
            }
        }
    }
    assert!(verdicts.len() == 4 && verdicts.values().all(|count| *count > 100), "{verdicts:?}");
}
