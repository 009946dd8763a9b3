//! A shell script that sends a race again with `curl`, after the orders of its writes.
//!
//! Every text of the file or of the service is a quoted word. Secrets come from the environment. The script only exits
//! with 0 if it could have seen the violation.

use std::collections::BTreeMap;
use std::fmt::Write;

use percent_encoding::utf8_percent_encode;

use super::analysis::{Analysis, Violation};
use super::case::Case;
use super::evidence::Proof;
use super::rest;
use super::signs::Signs;
use super::spec::Specification;
use super::suspect::Symptom;
use crate::requests::file::template::{Encoding, NOT_IN_URL, Part, Place, Template};
use crate::requests::file::{Kind, Request, RequestFile};
use crate::requests::trial::{Exchange, RequestStep, Sequence};

/// The functions that every script has.
const PRELUDE: &str = include_str!("prelude.sh");
const TRIES_MIN: u32 = 50;
/// At the rate of the run, so many tries would go wrong. At half of it, none does in one case of a thousand.
const EXPECTED_FAILURES: u32 = 14;
const LABELS: [&str; 2] = ["first", "second"];

/// Where the service is, unless the script is told another place.
#[derive(Default)]
pub(super) struct Address {
    pub(super) url: String,
    /// The header `Host`, if it is not that of the URL.
    pub(super) host: Option<String>,
}

pub(super) struct Script<'a, 't> {
    spec: &'a Specification<'t>,
    case: &'a Case<'t>,
    proof: Proof,
    address: &'a Address,
    scenario: Sequence,
    signs: Signs,
    /// The request that has failed, if that is what went wrong.
    failed: Option<&'t Exchange>,
    /// How long it waits for the effect of a write.
    settle_ms: u64,
}

impl<'a, 't> Script<'a, 't> {
    pub(super) fn of(
        Analysis { spec, trials, .. }: &'a Analysis<'t>,
        violation: &Violation<'a, 't>,
        address: &'a Address,
    ) -> Self {
        let case = &violation.example.case;
        Script {
            spec,
            case,
            proof: violation.proof,
            address,
            scenario: case.trial.scenario(),
            signs: Signs::of(spec, case),
            failed: if let Symptom::Failure(failed) = violation.example.symptom {
                Some(failed)
            } else {
                None
            },
            settle_ms: spec.file.settle_ms.max(if case.trial.is_deferred() {
                rest::wait_ms(trials)
            } else {
                0
            }),
        }
    }

    fn logins(&self) -> Vec<RequestStep> {
        self.spec.file.of_kind(Kind::Once).into_iter().map(|request| RequestStep { request, n: 0 }).collect()
    }

    fn racing(&self) -> &[RequestStep] {
        &self.scenario.writes[..self.scenario.racing()]
    }

    /// What is sent after the race: a further write, and the reads.
    fn afterwards(&self) -> Vec<RequestStep> {
        let reads = self.signs.answers.keys().filter(|step| !self.scenario.writes.contains(step));
        self.scenario.writes[self.racing().len()..].iter().chain(reads).copied().collect()
    }

    /// The name of the files with the answer to a step.
    fn label(&self, step: RequestStep) -> String {
        let racing = self.racing().iter().position(|it| *it == step);
        racing.map_or_else(|| name(self.spec.file, step.request), |at| LABELS[at].to_owned())
    }

    fn requests(&self) -> impl Iterator<Item = &Request> {
        let steps =
            [self.logins(), self.scenario.lead.clone(), self.scenario.writes.clone(), self.afterwards()]
                .concat();
        steps.into_iter().map(|step| &self.spec.file.requests[step.request])
    }

    /// The variables from which it takes secrets, each with the line of a request that has it.
    pub(super) fn variables(&self) -> BTreeMap<String, usize> {
        let mut variables = BTreeMap::new();
        for request in self.requests() {
            for part in request.parts() {
                if let Part::Secret(name) = part {
                    variables.entry(word(name)).or_insert(request.line);
                }
            }
        }
        variables
    }

    /// Why a try that goes right proves nothing.
    fn blindness(&self) -> Option<&'static str> {
        let writes = &self.case.trial.writes;
        if !self.signs.are_sufficient && self.failed.is_none() {
            Some("it cannot compare the part of the answers that was wrong")
        } else if matches!(self.proof, Proof::Recurred { needs_load: true, .. }) {
            Some("the race was only seen while other keys raced too")
        } else if writes.iter().any(|it| it.node != writes[0].node) {
            Some("the race was seen between two servers, and it sends to one")
        } else {
            None
        }
    }

    pub(super) fn text(&self) -> String {
        let file = self.spec.file;
        let mut text = format!(
            "#!/bin/sh\n# sh THIS-FILE [URL]: sends two writes in each order, and then at once. It exits with 1 if that goes \
             wrong, with 0 if not,\n# with 2 if it cannot send them, and with 3 if it cannot tell.\n\
             url=${{1:-{}}}\nhost={}\n[ $# = 0 ] || host=\n{PRELUDE}\n",
            quoted(&self.address.url),
            quoted(self.address.host.as_deref().unwrap_or_default())
        );
        let needs_search = |place: &Place| match place {
            Place::Body(steps) => steps.iter().any(|step| step.parse::<i32>().is_ok_and(i32::is_negative)),
            other => matches!(other, Place::Query(_)),
        };
        if self.requests().flat_map(Request::references).any(|it| needs_search(&it.place)) {
            text += "echo 'This script cannot search an answer by JSONPath. Run Ordeal again.' >&2\nexit 3\n";
        }
        for (name, line) in self.variables() {
            let _ = writeln!(text, "need {name} {}", quoted(&format!("{}:{line}", file.name)));
        }
        text + "[ -z \"${is_lacking:-}\" ] || exit 2\n" + &self.functions() + &self.main()
    }

    fn settle(&self) -> String {
        format!("sleep {}", self.settle_ms as f64 / 1e3)
    }

    fn functions(&self) -> String {
        let file = self.spec.file;
        let line = |&step: &RequestStep| {
            let name = name(file, step.request);
            let check = match file.requests[step.request].kind {
                Kind::Setup => format!("; succeeded {name}"),
                // What it creates may be there already.
                Kind::Once => {
                    format!(r#"; grep -qE '409|412|400|422' "$dir/{name}.status" || succeeded {name}"#)
                }
                Kind::Read => format!("; answered {name}"),
                Kind::Write => format!("; answered {name}; {}", self.settle()),
            };
            format!("    {}{check}\n", send(file, step, &name))
        };
        let [logins, lead, reads] = [&self.logins(), &self.scenario.lead, &self.afterwards()]
            .map(|steps| String::from_iter(steps.iter().map(line)));
        let settle = self.settle();
        let mut text = format!(
            "log_in() {{\n    fresh_key; jar=1\n{logins}    cp \"$dir/cookies\" \"$dir/login\"\n}}\n\
             prepare() {{\n    fresh_key; jar=1; cp \"$dir/login\" \"$dir/cookies\"\n{lead}    jar=; {settle}\n}}\n\
             read_all() {{\n    {settle}\n{reads}}}\n"
        );
        for (label, &step) in LABELS.iter().zip(self.racing()) {
            let _ = writeln!(text, "{label}() {{\n    {}\n}}", send(file, step, label));
        }
        text += "result() {\n    read_all";
        for (step, paths) in &self.signs.answers {
            let _ = write!(text, "\n    show {}", self.label(*step));
            paths.iter().for_each(|path| {
                text += &format!(" {}", quoted(&dotted(path).replace(char::is_control, "")));
            });
        }
        text + "\n    echo\n}\n"
    }

    /// The write of the race that has this label.
    fn write(&self, label: usize) -> Option<&Exchange> {
        let step = self.racing().get(label)?;
        self.case.trial.writes.iter().find(|it| it.step == *step)
    }

    /// The commands for one order. A write that it leaves out counts as answered like that of the race.
    fn order(&self, order: &Sequence) -> String {
        let mut commands = vec!["prepare".to_owned()];
        for (at, label) in LABELS.iter().enumerate() {
            let status = self.write(at).and_then(Exchange::status).unwrap_or(0);
            commands.push(format!(r#"printf {status} >"$dir/{label}.status"; : >"$dir/{label}.body""#));
        }
        let replay = self.spec.samples(order).first().and_then(|it| it.trial.writes.first());
        for (place, step) in order.writes[..order.racing()].iter().enumerate() {
            let label = self.label(*step);
            commands.extend([label.clone(), format!(r#"shape {label} >>"$dir/shapes""#), self.settle()]);
            if place == 0 && replay.is_some_and(Exchange::is_success) {
                commands.push(format!("succeeded {label}"));
            }
        }
        format!("    {}; result\n", commands.join("; "))
    }

    /// The commands that skip a try if a write is answered otherwise than in the orders, as it was not in the race.
    fn shape_checks(&self) -> String {
        let replays =
            Vec::from_iter(self.case.orders().into_iter().flat_map(|order| self.spec.samples(&order)));
        let is_usual = |own: &Exchange| {
            own.is_success()
                && replays
                    .iter()
                    .flat_map(|it| &it.trial.writes)
                    .any(|it| it.step == own.step && self.spec.form(it) == self.spec.form(own))
        };
        let labels = LABELS.iter().enumerate().filter(|(at, _)| self.write(*at).is_some_and(is_usual));
        labels
            .map(|(_, label)| format!("    grep -aqxF -- \"$(shape {label})\" \"$dir/shapes\" || continue\n"))
            .collect()
    }

    /// The commands that end the script if a request fails as it did in the run.
    fn failure_check(&self) -> String {
        let Some((failed, status)) = self.failed.and_then(|it| Some((it, it.status()?))) else {
            return String::new();
        };
        let labels =
            if self.racing().contains(&failed.step) { LABELS.join(" ") } else { self.label(failed.step) };
        format!("    read_all; not_failed {status} {labels}; continue\n")
    }

    fn main(&self) -> String {
        let shape_checks = self.shape_checks();
        let failure_check = self.failure_check();
        let mut orders = Vec::from_iter(self.case.orders().iter().map(|order| self.order(order)));
        orders.dedup();
        let orders = orders.concat();
        let tries = match self.proof {
            Proof::Recurred { tries, .. } => {
                TRIES_MIN.max(EXPECTED_FAILURES * tries.runs / tries.hits.max(1))
            }
            Proof::Faults => TRIES_MIN,
        };
        let [first, second] = [0, 1]
            .map(|at| if self.write(at).is_some_and(Exchange::is_success) { "accepted" } else { "refused" });
        let began_ns = [0, 1].map(|at| self.write(at).map_or(0, |it| it.began_ns));
        let race = if began_ns[0] <= began_ns[1] { "first second" } else { "second first" };
        let delay = began_ns[0].abs_diff(began_ns[1]) as f64 / 1e9;
        let mut doubt = format!("doubt={}", quoted(self.blindness().unwrap_or_default()));
        if self.signs.are_changing {
            doubt += r#"
# If nothing, one write and both writes look alike, the answers have changed their form.
sights=$(prepare; result; prepare; first; result; prepare; second; result; printf '%s\n' "$orders") || exit 2
[ "$(printf '%s\n' "$sights" | sed -E 's/(first|second) [0-9]+; //g' | sort -u | wc -l)" -gt 1 ] || doubt='it sees no effect of the writes'"#;
        }
        format!(
            r#"
in_order() {{
{orders}}}

log_in
orders=$(in_order) || exit 2
printf 'One at a time:\n%s\n' "$orders"
if [ "$(in_order)" != "$orders" ]; then
    echo 'This script cannot tell anything, because these values now differ from key to key. Run Ordeal again.'
    exit 3
fi
{doubt}
refusals=0
for try in $(seq {tries}); do
    prepare
    if [ $((try % 2)) = 1 ]; then at_once {race} 0; else at_once {race} {delay:.4}; fi
{failure_check}    if [ "$(outcome first) $(outcome second)" != '{first} {second}' ]; then
        ! grep -q 500 "$dir/first.status" "$dir/second.status" || doubt='a write got the status 500'
        [ "$(outcome first)$(outcome second)" != refusedrefused ] || refusals=$((refusals + 1))
        continue
    fi
{shape_checks}    got=$(result) || exit 2
    printf '%s\n' "$orders" | grep -aqxF -- "$got" && continue
    printf 'At once, in try %s, on the key %s:\n%s\n' "$try" "$key" "$got"
    exit 1
done
[ $((2 * refusals)) -le "$try" ] || doubt='both writes were refused in most tries'
if [ -n "$doubt" ]; then
    echo "This script cannot tell whether the race is gone, because $doubt. Run Ordeal again."
    exit 3
fi
echo 'It did not go wrong in {tries} tries.'
"#
        )
    }
}

fn dotted(path: &[String]) -> String {
    String::from_iter(path.iter().map(|step| format!(".{step}")))
}

fn name(file: &RequestFile, request: usize) -> String {
    answer_name(&file.requests[request].name)
}

/// The name of the files with the answer to a request.
fn answer_name(request: &str) -> String {
    word(request) + if LABELS.contains(&request) { "_" } else { "" }
}

/// A name without anything that a shell would read. That of a recorded run may be any text.
fn word(name: &str) -> String {
    name.replace(|c: char| !c.is_alphanumeric() && c != '-', "_")
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

fn send(file: &RequestFile, step: RequestStep, label: &str) -> String {
    let Request { method, url, headers, body, has_no_cookie_jar, .. } = &file.requests[step.request];
    let filled = |template: &Template| match &template[..] {
        [] => quoted(""),
        parts => String::from_iter(parts.iter().map(|part| shell_word(file, step, part))),
    };
    let encoded = |part: &Part| match part {
        Part::Text(text) => Part::Text(utf8_percent_encode(text, NOT_IN_URL).to_string()),
        other => other.clone(),
    };
    let header =
        |name: &str| headers.iter().find(|(own, _)| own.eq_ignore_ascii_case(name)).map(|(_, value)| value);
    let cookies = header("cookie").map_or(quoted(""), filled);
    let mut command =
        format!("send {label} {} {} {cookies}", word(method), filled(&url.iter().map(encoded).collect()));
    for (name, value) in headers {
        let _ = match &*name.to_lowercase() {
            "cookie" => Ok(()),
            _ if value.is_empty() => write!(command, " -H {}", quoted(&format!("{name};"))),
            "authorization" => write!(command, r#" -H 'Authorization: '"$(basic {})""#, filled(value)),
            _ => write!(command, " -H {}{}", quoted(&format!("{name}: ")), filled(value)),
        };
    }
    if !body.is_empty() || ["POST", "PUT", "PATCH"].contains(&&**method) {
        // Otherwise curl calls the body a form.
        let no_type = if header("content-type").is_none() { " -H Content-Type:" } else { "" };
        let _ = write!(command, "{no_type} --data-raw {}", filled(body));
    }
    if *has_no_cookie_jar { format!("(jar= no_jar=/dev/null; {command}) || exit 2") } else { command }
}

fn shell_word(file: &RequestFile, step: RequestStep, part: &Part) -> String {
    let own = format!("{} {}", name(file, step.request), step.n);
    let command = match part {
        Part::Text(text) => return quoted(text),
        Part::Key => return r#""$key""#.to_owned(),
        Part::N => return file.requests[step.request].n(step.n).to_string(),
        Part::Secret(name) => return format!(r#""${}""#, word(name)),
        Part::RequestId => format!("uuid {own}"),
        Part::Uuid { label, is_per_key: true } => format!("uuid {}", word(label)),
        Part::Uuid { label, is_per_key: false } => format!("uuid {own} {}", word(label)),
        Part::Encoded(Encoding::Json, part) => format!("json {}", shell_word(file, step, part)),
        Part::Encoded(Encoding::Percent, part) => format!("percent {}", shell_word(file, step, part)),
        Part::Encoded(Encoding::FromPercent, part) => {
            format!("from_percent {}", shell_word(file, step, part))
        }
        Part::Answer(it) => match &it.place {
            Place::Body(path) if path.is_empty() => {
                format!(r#"sed 's/^"//; s/"$//' "$dir/{}.body""#, answer_name(&it.request))
            }
            Place::Body(path) => format!("field {} {}", answer_name(&it.request), quoted(&dotted(path))),
            Place::Header(name) => format!("header {} {}", answer_name(&it.request), quoted(name)),
            Place::Cookie(name) => format!("cookie {} {}", answer_name(&it.request), quoted(name)),
            Place::Form(name) => format!("form {} {}", answer_name(&it.request), quoted(name)),
            // The script has ended before.
            Place::Query(_) => "false".to_owned(),
        },
    };
    format!(r#""$({command})""#)
}
