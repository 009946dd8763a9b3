//! `ordeal new`: creates the files to test a system of your own.

use std::path::Path;
use std::{fs, io};

use ordeal_targets::manifest::plain_name;
use ordeal_targets::shipped::{EXAMPLES, SYSTEMS, TEMPLATE};

use crate::exit::{Exit, UsageError, print, usage};

pub(crate) fn target(folder: &Path, from: Option<&str>) -> anyhow::Result<Exit> {
    let system = match from {
        None => &TEMPLATE,
        Some(name) => match EXAMPLES.iter().chain(SYSTEMS).find(|system| system.name == name) {
            Some(system) => system,
            None => {
                let known: Vec<&str> = EXAMPLES.iter().chain(SYSTEMS).map(|system| system.name).collect();
                return usage(format!(
                    "there is no system `{name}` to start from; there are: {}",
                    known.join(", ")
                ));
            }
        },
    };
    let refused = |e: io::Error| UsageError(format!("cannot create {}: {e}", folder.display()));
    if let Some(parent) = folder.parent() {
        fs::create_dir_all(parent).map_err(refused)?;
    }
    // Fails if the folder exists: nothing is overwritten.
    fs::create_dir(folder).map_err(refused)?;
    system.write_to(folder).and_then(|()| adapt(folder)).map_err(refused)?;
    let at = folder.display();
    let at = if folder.is_absolute() { at.to_string() } else { format!("./{at}") };
    print(&format!(
        "{at}/target.toml describes the system; adapt it to yours.\n\n  ordeal target check {at}              start it, and try each \
         operation\n  ordeal run --target {at}              test it with faults\n"
    ));
    Ok(Exit::Valid)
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
