//! Embeds the systems in `systems/` and `examples/`, and the template for new ones, in the binary.

use std::fmt::Write;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::{env, fs, io};

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=systems");
    println!("cargo::rerun-if-changed=examples");
    println!("cargo::rerun-if-changed=template");
    let root = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let mut out =
        String::from("/// The systems that ship with Ordeal.\npub const SYSTEMS: &[Shipped] = &[\n");
    for folder in entries(&root.join("systems"))?.into_iter().filter(|path| path.is_dir()) {
        write_system(&mut out, &folder)?;
    }
    out.push_str(
        "];\n\n/// Further starting points for a new system.\npub const EXAMPLES: &[Shipped] = &[\n",
    );
    for folder in entries(&root.join("examples"))? {
        write_system(&mut out, &folder)?;
    }
    out.push_str(
        "];\n\n/// The template for a new system: a small service with its client.\npub const TEMPLATE: Shipped =\n",
    );
    let template = out.len();
    write_system(&mut out, &root.join("template"))?;
    // A constant ends with a semicolon, not with the comma of a list.
    let comma = out.rfind(',').filter(|at| *at > template).unwrap_or(out.len());
    out.replace_range(comma.., ";\n");
    let generated = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default()).join("shipped.rs");
    fs::write(generated, out)
}

fn write_system(out: &mut String, folder: &Path) -> io::Result<()> {
    let name = folder.file_name().unwrap_or_default();
    let mut files = String::new();
    // Python leaves folders with compiled modules here.
    for file in entries(folder)?.into_iter().filter(|path| path.is_file()) {
        let runs = file.metadata()?.permissions().mode() & 0o111 != 0;
        let _ =
            write!(files, "({:?}, include_str!({file:?}), {runs}), ", file.file_name().unwrap_or_default());
    }
    let _ = writeln!(out, "    Shipped {{ name: {name:?}, files: &[{files}] }},");
    Ok(())
}

fn entries(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut entries = fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    entries.sort();
    Ok(entries)
}
