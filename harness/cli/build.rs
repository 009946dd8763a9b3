//! Stops the build on systems on which Ordeal cannot run. Lets a debug build start quickly, and keeps a release small.

use std::path::Path;
use std::process::Command;

const DOCKER_RUN: &str = include_str!("../package/docker-run").trim_ascii_end();
/// Each crate compiles its own copy of generic code such as a B-tree's insertion. The linker then keeps only one.
const FOLD_IDENTICAL_CODE: &str = "-Wl,--icf=all";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if std::env::var("CARGO_CFG_TARGET_OS").is_ok_and(|system| system != "linux") {
        println!(
            "cargo::error=Ordeal runs on Linux only, since it isolates nodes with Linux namespaces. \
             In this clone, start it in a container: {DOCKER_RUN}"
        );
    } else if std::env::var("CARGO_CFG_TARGET_ENV").is_ok_and(|library| library != "gnu") {
        println!(
            "cargo::error=Ordeal needs glibc, so it cannot be built for Alpine or another system with musl. \
             In this clone, start it in a container: {DOCKER_RUN}"
        );
    }
    // Each node and each trial starts this program anew, which must then relocate half a million addresses.
    if std::env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    } else if links_with(FOLD_IDENTICAL_CODE) == Some(true) {
        println!("cargo::rustc-link-arg-bins={FOLD_IDENTICAL_CODE}");
    }
}

/// Whether the linker of this build takes an argument. LLD, which Rust uses on x86-64, folds code, and GNU ld does not.
fn links_with(argument: &str) -> Option<bool> {
    let folder = std::env::var_os("OUT_DIR")?;
    let source = Path::new(&folder).join("empty.rs");
    std::fs::write(&source, "fn main() {}").ok()?;
    let mut rustc = Command::new(std::env::var_os("RUSTC")?);
    rustc.arg(source).arg("--out-dir").arg(folder).arg("--target").arg(std::env::var_os("TARGET")?);
    rustc.args(std::env::var("CARGO_ENCODED_RUSTFLAGS").ok()?.split_terminator('\x1f'));
    if let Ok(linker) = std::env::var("RUSTC_LINKER") {
        rustc.arg(format!("-Clinker={linker}"));
    }
    Some(rustc.arg(format!("-Clink-arg={argument}")).output().ok()?.status.success())
}
