//! `ordeal list`: prints the registries, as text or as JSON.

use clap::ValueEnum;
use ordeal_checkers::About;
use ordeal_engine::Exit;
use ordeal_nemesis::Severity;
use ordeal_report::Grid;
use ordeal_targets::Entry;
use ordeal_workloads::{PATTERNS, Pattern};
use serde_json::{Map, Value, json};

use crate::args::{ListArgs, Listed};
use crate::exit::{print, print_data, usage};
use crate::terminal::style;

pub(crate) fn main(args: &ListArgs) -> anyhow::Result<Exit> {
    let of = args.of.as_deref();
    if let Some(name) = of {
        if args.what != Some(Listed::Bugs) {
            return usage(format!("only `bugs` can be listed for one system: leave out `{name}`"));
        }
        if with_bugs(of).next().is_none() {
            return usage(format!(
                "no use case or target `{name}` has planted bugs (see `ordeal list bugs`)"
            ));
        }
    }
    let listed = args.what.as_ref().map_or(Listed::value_variants(), std::slice::from_ref);
    let lists = listed.iter().map(|what| (format!("{what:?}").to_lowercase(), List::of(*what, of)));
    if args.json {
        let lists: Map<String, Value> = lists.map(|(name, list)| (name, list.entries.into())).collect();
        print_data(&format!("{:#}\n", Value::Object(lists)));
    } else {
        let titled = |(name, list): (String, List)| match listed.len() {
            1 => list.grid.text(style()),
            _ => format!("{name}:\n{}", list.grid.text(style())),
        };
        print(&lists.map(titled).collect::<Vec<_>>().join("\n"));
    }
    Ok(Exit::Valid)
}

/// The targets with planted bugs; only those with this name or default workload, if one is given.
fn with_bugs(name: Option<&str>) -> impl Iterator<Item = &'static Entry> {
    let is_named = move |it: &Entry| name.is_none_or(|name| [it.name, it.default_workload].contains(&name));
    ordeal_targets::TARGETS.iter().filter(move |target| !target.bugs.is_empty() && is_named(target))
}

/// One registry in both forms.
#[derive(Default)]
struct List {
    grid: Grid,
    entries: Vec<Value>,
}

impl List {
    fn of(what: Listed, system: Option<&str>) -> List {
        let mut list = List::default();
        match what {
            Listed::Targets => list.targets(),
            Listed::Workloads => list.workloads(),
            Listed::Faults => list.faults(),
            Listed::Stages => list.stages(),
            Listed::Checkers => list.checkers(),
            Listed::Bugs => list.bugs(system),
            Listed::Violations => list.violations(),
            Listed::Patterns => list.patterns(),
        }
        list
    }

    fn row(&mut self, name: &str, about: &str) {
        self.grid.row(&[name], about);
    }

    /// Adds an entry with these further fields.
    fn entry(&mut self, name: &str, about: &str, mut fields: Value) {
        (fields["name"], fields["about"]) = (name.into(), about.into());
        self.entries.push(fields);
    }

    /// Adds the row of a setting that the user may choose with this flag, and returns its entry.
    fn choice(&mut self, flag: &str, name: &str, about: &str, default: &str) -> Value {
        self.row(&format!("    {flag} {name}={default}"), about);
        json!({ "name": name, "about": about, "default": default })
    }

    fn targets(&mut self) {
        let built_in =
            ordeal_targets::TARGETS.iter().map(|target| (target.name, target.about, target.options));
        let shipped =
            ordeal_targets::shipped::SYSTEMS.iter().map(|system| (system.name, system.about(), &[][..]));
        for (name, about, options) in built_in.chain(shipped) {
            self.row(name, about);
            let options: Vec<_> =
                options.iter().map(|o| self.choice("-o", o.name, o.about, o.default)).collect();
            self.entry(name, about, json!({ "options": options }));
        }
    }

    fn workloads(&mut self) {
        for workload in ordeal_workloads::WORKLOADS {
            self.row(workload.name, workload.about);
            let promises = (workload.build)().promises().iter();
            let promises: Vec<_> =
                promises.map(|p| self.choice("--promise", p.name, p.about, p.default)).collect();
            self.entry(workload.name, workload.about, json!({ "promises": promises }));
        }
    }

    fn patterns(&mut self) {
        for Pattern { name, subject, guarantee, workload, .. } in PATTERNS {
            self.row(name, &format!("{subject}: {guarantee}"));
            self.row(
                &format!("    ordeal run {workload}"),
                &format!("for yours: ordeal new target mine --from {workload}"),
            );
            self.entry(name, subject, json!({ "workload": workload, "guarantee": guarantee }));
        }
    }

    fn faults(&mut self) {
        for fault in ordeal_nemesis::all() {
            let note = match fault.severity {
                Severity::Survivable => "",
                Severity::Damaging => " (not in `all`: few systems claim to survive it)",
                Severity::OnRequest => " (not in `all`: needs arguments, or a manifest that has them)",
            };
            let (group, in_all) = (fault.group.name(), fault.severity == Severity::Survivable);
            self.row(&format!("{group} {}", fault.name), &format!("{}{note}", fault.about));
            self.entry(fault.name, fault.about, json!({ "group": group, "in_all": in_all }));
        }
        for (trigger, about) in ordeal_nemesis::TRIGGERS {
            self.row(&format!("FAULT {trigger}"), about);
        }
    }

    fn stages(&mut self) {
        for (stage, priority) in ordeal_planner::STAGES {
            self.row(stage.name, stage.about);
            self.entry(stage.name, stage.about, json!({ "priority": priority }));
        }
    }

    fn checkers(&mut self) {
        let checkers = ordeal_checkers::CHECKERS.iter().map(|about| ("checker", "", about));
        let models = ordeal_checkers::MODELS.iter().map(|model| ("model", "--model ", &model.about));
        for (kind, flag, About { name, about }) in checkers.chain(models) {
            self.row(&format!("{flag}{name}"), about);
            self.entry(name, about, json!({ "kind": kind }));
        }
        let judges: Vec<_> = ordeal_checkers::JUDGES.iter().map(|judge| judge.about.name).collect();
        self.row("--model CHECKER", &format!("one of the above: {}", judges.join(", ")));
    }

    fn bugs(&mut self, system: Option<&str>) {
        for target in with_bugs(system) {
            for bug in target.bugs {
                self.row(&format!("{} --bug {}", target.name, bug.name), bug.about);
                self.row("    seen as", &bug.anomalies.join(", "));
                self.row("    with", &format!("--faults {}", bug.faults));
                let fields =
                    json!({ "target": target.name, "faults": bug.faults, "anomalies": bug.anomalies });
                self.entry(bug.name, bug.about, fields);
            }
        }
    }

    fn violations(&mut self) {
        for object in ordeal_simulator::OBJECTS {
            self.row(&format!("generate {}", object.name), object.about);
            for violation in object.violations.iter().map(|violation| violation.entry()) {
                self.row(&format!("    --violation {}", violation.name), violation.about);
                self.entry(violation.name, violation.about, json!({ "model": object.name }));
            }
        }
    }
}
