//! `ordeal new`: creates the files to test a system of your own.

use std::path::Path;
use std::{fs, io};

use ordeal_core::names;
use ordeal_engine::{Error, Exit};
use ordeal_report::Grid;
use ordeal_targets::compose::Imported;
use ordeal_targets::manifest::plain_name;
use ordeal_targets::shipped::{EXAMPLES, SYSTEMS, Shipped, TEMPLATE};
use ordeal_targets::{Selection, write_use_case};
use ordeal_workloads::{PATTERNS, Pattern, find_pattern};

use crate::exit::{print, print_wrapped, usage};
use crate::terminal::style;

pub(crate) fn target(folder: &Path, from: &[String], without: &[String]) -> anyhow::Result<Exit> {
    let name = from.first().map(String::as_str);
    let system =
        name.map_or(Some(&TEMPLATE), |name| EXAMPLES.iter().chain(SYSTEMS).find(|it| it.name == name));
    let name = name.unwrap_or_default();
    if system.is_none() {
        // A Compose project may be named like a use case.
        let target = Path::new(name);
        let imported =
            Selection::find(target, &from[1..], without).and_then(|it| it.import(target, Some(folder)));
        if let Some(imported) = imported.map_err(|e| Error::Usage(e.to_string()))? {
            return from_compose(folder, &imported);
        }
    }
    match (system, find_pattern(name)) {
        (None, None) => usage(unknown_start(name)),
        _ if from.len() > 1 || !without.is_empty() => {
            usage("--without and a second --from are only for Compose files")
        }
        (Some(system), _) => from_system(folder, system),
        (None, Some(pattern)) => from_use_case(folder, pattern),
    }
}

fn unknown_start(name: &str) -> String {
    let systems: Vec<&str> = EXAMPLES.iter().chain(SYSTEMS).map(|system| system.name).collect();
    let use_cases: Vec<&str> = PATTERNS.iter().map(|pattern| pattern.workload).collect();
    let patterns = PATTERNS.iter().map(|pattern| pattern.name);
    let meant = names::meant(name, systems.iter().chain(&use_cases).copied().chain(patterns));
    format!(
        "there is no system `{name}` to start from{meant}; there are: {}, the use cases {}, and Compose files ending in \
         .yaml or .yml",
        systems.join(", "),
        use_cases.join(", ")
    )
}

fn from_system(folder: &Path, system: &Shipped) -> anyhow::Result<Exit> {
    let at = create(folder, || system.write_to(folder))?;
    if folder.join("target.toml").exists() {
        adapt(folder)?;
        print_next_steps(&at);
    } else {
        print_wrapped(&format!(
            "{at}/compose.yaml describes the stack; its first lines say how to test it.\n"
        ));
    }
    Ok(Exit::Valid)
}

fn from_use_case(folder: &Path, pattern: &Pattern) -> anyhow::Result<Exit> {
    let workload = pattern.workload;
    let at = create(folder, || write_use_case(pattern, folder))?;
    adapt(folder)?;
    print_wrapped(&format!(
        "{at}/openapi.yaml is the contract of the business core of `{workload}`.\n\
         {at}/openapi-with-pattern.yaml is the whole contract, and {at}/pattern.toml a manifest for your own nodes of it.\n\
         {at}/{workload}.py implements the business core; it needs PostgreSQL and Python's psycopg2.\n"
    ));
    print_next_steps(&at);
    Ok(Exit::Valid)
}

fn print_next_steps(at: &str) {
    print_wrapped(&format!("{at}/target.toml describes the system; adapt it to yours.\n\n"));
    let mut steps = Grid::default();
    steps.row(&[&format!("ordeal target check {at}")], "start it, and try each operation");
    steps.row(&[&format!("ordeal run --target {at}")], "test it with faults");
    print(&steps.text(style()));
}

fn from_compose(folder: &Path, imported: &Imported) -> anyhow::Result<Exit> {
    let at = create(folder, || fs::write(folder.join("target.toml"), &imported.manifest))?;
    let mut text = format!(
        "{at}/target.toml has a role for each service, with the values that the variables have now.\n"
    );
    text.extend(imported.notes.iter().map(|note| format!("- {note}\n")));
    print_wrapped(&text);
    if !imported.builds.is_empty() {
        print("\nBuild the images with `--build`, or with:\n");
        for build in &imported.builds {
            print(&ordeal_report::plain(&format!("  {build}\n")));
        }
    }
    let (load, what) =
        if imported.has_workload { ("", "test it") } else { (" --load './my-tests'", "run your tests") };
    let mut steps = Grid::default();
    steps.row(&[&format!("ordeal up --target {at}")], "start it, with a shell");
    steps.row(&[&format!("ordeal run --target {at}{load}")], &format!("{what} with faults"));
    print(&format!("\n{}", steps.text(style())));
    Ok(Exit::Valid)
}

/// Creates the folder and fills it. Returns how commands name it.
fn create(folder: &Path, fill: impl FnOnce() -> io::Result<()>) -> Result<String, Error> {
    // Fails if the folder exists: nothing is overwritten.
    let created = folder.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::create_dir(folder));
    created
        .and_then(|()| fill())
        .map_err(|e| Error::Usage(format!("cannot create {}: {e}", folder.display())))?;
    let is_clear = folder.is_absolute() || folder.starts_with(".") || folder.starts_with("..");
    Ok(format!("{}{}", if is_clear { "" } else { "./" }, folder.display()))
}

/// Names the system in this folder after the folder, and makes its nodes read-only.
fn adapt(folder: &Path) -> io::Result<()> {
    let name = plain_name(&folder.file_name().unwrap_or_default().to_string_lossy());
    let manifest = folder.join("target.toml");
    let text = fs::read_to_string(&manifest)?;
    // The first name is that of the system; others follow, for example those of its actions.
    let parts = text.split_once("\nname = \"").and_then(|(head, rest)| Some((head, rest.split_once('"')?)));
    let Some((head, (old, tail))) = parts else { return Ok(()) };
    let name = if name.is_empty() { old } else { &name };
    let read_only = if text.contains("\nread-only =") { "" } else { "\nread-only = true" };
    fs::write(&manifest, format!("{head}\nname = \"{name}\"{read_only}{tail}"))
}
