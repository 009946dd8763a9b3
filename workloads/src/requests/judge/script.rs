//! A shell script that sends a race again with `curl`, after the orders of its writes.
//!
//! Every text of the file or of the service is a quoted word. Credentials come from the environment.

use std::collections::BTreeSet;
use std::fmt::Write;

use super::case::Case;
use super::masks::leaves;
use super::spec::Specification;
use crate::requests::file::template::{Part, Place, Template};
use crate::requests::file::{Kind, Request, RequestFile};
use crate::requests::trial::{ANY_KEY, ANY_TIME, Step};

/// The functions that every script has.
const PRELUDE: &str = include_str!("prelude.sh");
const TRIES: usize = 50;

/// Where the service is, unless the script is told another place.
#[derive(Default)]
pub(super) struct Address {
    pub(super) url: String,
    /// The header `Host`, if it is not that of the URL.
    pub(super) host: Option<String>,
}

pub(super) fn script<'t>(spec: &Specification<'t>, case: &Case<'t>, address: &Address) -> String {
    let file = spec.file;
    let scenario = case.scenario();
    let once = |kind| Vec::from_iter(file.of_kind(kind).into_iter().map(|request| Step { request, n: 0 }));
    let line = |&step: &Step| {
        let name = name(file, step.request);
        let is_setup = file.requests[step.request].kind == Kind::Setup;
        let check = if is_setup { format!("; succeeded {name}") } else { String::new() };
        format!("    {}{check}\n", send(file, step, &name))
    };
    let sent = |steps: &[Step]| String::from_iter(steps.iter().map(line));
    let settle = format!("sleep {}", file.settle_ms as f64 / 1e3);
    let mut text = format!(
        "#!/bin/sh\n# sh THIS-FILE [URL]: sends two writes in each order, and then at once. Exits with 1 if that goes wrong.\n\
         url=${{1:-{}}}\nhost={}\n[ $# = 0 ] || host=\n{PRELUDE}\n",
        quoted(&address.url),
        quoted(address.host.as_deref().unwrap_or_default())
    );
    let secrets = file
        .requests
        .iter()
        .flat_map(Request::parts)
        .filter_map(|it| if let Part::Secret(name) = it { Some(name) } else { None });
    for name in BTreeSet::from_iter(secrets) {
        let _ = writeln!(
            text,
            r#": "${{{}:?set it to the credential in the requests, without Basic or Bearer}}""#,
            word(name)
        );
    }
    let _ = write!(
        text,
        "log_in() {{\n    fresh_key; jar=cookies\n{}    touch \"$dir/cookies\"; cp \"$dir/cookies\" \"$dir/login\"\n}}\n",
        sent(&once(Kind::Once))
    );
    let _ = write!(
        text,
        "prepare() {{\n    fresh_key; jar=cookies; cp \"$dir/login\" \"$dir/cookies\"\n{}    jar=; {settle}\n}}\n",
        sent(&scenario.lead)
    );
    for (label, &step) in ["first", "second"].iter().zip(&scenario.writes) {
        let _ = writeln!(text, "{label}() {{\n    {}\n}}", send(file, step, label));
    }
    let _ = write!(
        text,
        "result() {{\n    {settle}\n{}    show first; show second{}\n}}\n",
        sent(&once(Kind::Read)),
        shown_reads(spec, case)
    );
    // Once is what a request that is sent twice should amount to.
    let orders = if case.writes.len() == 1 {
        r#"first; cp "$dir/first.status" "$dir/second.status"; result"#.to_owned()
    } else {
        format!("first; {settle}; second; result; echo; prepare; second; {settle}; first; result")
    };
    let status = |step: &Step| {
        case.trial.writes.iter().find(|it| it.step == *step).and_then(|it| it.status).unwrap_or(0)
    };
    let [first, second] = [0, 1].map(|at| scenario.writes.get(at).map_or(0, status));
    let _ = write!(
        text,
        r#"
log_in
orders=$(prepare; {orders}) || exit 2
printf 'One at a time:\n%s\n' "$orders"
for try in $(seq {TRIES}); do
    prepare
    first & second & wait
    got=$(result) || exit 2
    case $got in 'first {first}; second {second};'*) ;; *) continue ;; esac
    printf '%s\n' "$orders" | grep -qxF -- "$got" && continue
    printf 'At once, in try %s, on the key %s:\n%s\n' "$try" "$key" "$got"
    exit 1
done
echo 'It did not go wrong in {TRIES} tries.'
"#
    );
    text
}

/// The commands that print the reads, each with the values that tell the key from its orders.
fn shown_reads<'t>(spec: &Specification<'t>, case: &Case<'t>) -> String {
    let differing = BTreeSet::from_iter(case.differences(spec).into_iter().flatten());
    let mut text = String::new();
    for (read, answer) in case.state(spec) {
        let orders = case.orders();
        let due = orders.iter().filter_map(|order| spec.state(spec.samples(order).first()?).get(&read));
        let all = Vec::from_iter(due.chain([&answer]).map(leaves));
        let varies = |value: &String| value == "\"*\"" || value.contains(ANY_KEY) || value.contains(ANY_TIME);
        let is_fixed = |path: &Vec<String>| !all.iter().filter_map(|it| it.get(path)).flatten().any(varies);
        let _ = write!(text, "; show {}", name(spec.file, read));
        for (_, path) in
            differing.iter().filter(|(of, path)| *of == read && !path.is_empty() && is_fixed(path))
        {
            let _ = write!(text, " {}", quoted(&dotted(path).replace(char::is_control, "")));
        }
    }
    text
}

fn dotted(path: &[String]) -> String {
    String::from_iter(path.iter().map(|step| format!(".{step}")))
}

/// The name of the files with the answer to a request.
fn name(file: &RequestFile, request: usize) -> String {
    word(&file.requests[request].name)
}

/// A name without anything that a shell would read. That of a recorded run may be any text.
fn word(name: &str) -> String {
    name.replace(|c: char| !c.is_alphanumeric() && c != '-', "_")
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

fn send(file: &RequestFile, Step { request, n }: Step, label: &str) -> String {
    let Request { method, url, headers, body, .. } = &file.requests[request];
    let own = name(file, request);
    let part = |part: &Part| match part {
        Part::Text(text) => quoted(text),
        Part::Key => r#""$key""#.to_owned(),
        Part::N => n.to_string(),
        Part::RequestId => format!(r#""$(uuid {own} {n})""#),
        Part::Uuid { label, is_per_key: true } => format!(r#""$(uuid {})""#, word(label)),
        Part::Uuid { label, is_per_key: false } => format!(r#""$(uuid {own} {n} {})""#, word(label)),
        Part::Secret(name) => format!(r#""${}""#, word(name)),
        Part::Answer(it) => match &it.place {
            Place::Body(path) if path.is_empty() => format!(r#""$(cat "$dir/{}.body")""#, word(&it.request)),
            Place::Body(path) => format!(r#""$(field {} {})""#, word(&it.request), quoted(&dotted(path))),
            Place::Header(name) => format!(r#""$(header {} {})""#, word(&it.request), quoted(name)),
            Place::Cookie(name) => format!(r#""$(cookie {} {})""#, word(&it.request), quoted(name)),
        },
    };
    let filled = |template: &Template| String::from_iter(template.iter().map(part));
    let mut command = format!("send {label} {} {}", word(method), filled(url));
    for (name, value) in headers {
        let value = if name.eq_ignore_ascii_case("authorization") {
            format!(r#""$(basic {})""#, filled(value))
        } else {
            filled(value)
        };
        let _ = write!(command, " -H {}{value}", quoted(&format!("{name}: ")));
    }
    if !body.is_empty() {
        let _ = write!(command, " --data-raw {}", filled(body));
    }
    command
}
