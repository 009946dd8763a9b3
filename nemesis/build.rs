//! Builds the preload library for nodes with skewed clocks (preload/clock.rs), which is embedded in this crate.
//!
//! It doesn't use the standard library, so only the compiler is needed. If it can't be built, the embedded file is
//! empty, and another one has the reason.

use std::path::Path;
use std::process::Command;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-changed=preload/clock.rs");
    println!("cargo::rerun-if-env-changed=RUSTC_LINKER");
    let out = std::env::var("OUT_DIR").expect("cargo sets it");
    let library = Path::new(&out).join("clock-preload.so");
    let missing = match build(&library) {
        Ok(()) => String::new(),
        Err(why) => {
            std::fs::write(&library, []).expect("OUT_DIR is writable");
            why
        }
    };
    std::fs::write(Path::new(&out).join("clock-preload.missing"), missing).expect("OUT_DIR is writable");
}

fn build(library: &Path) -> Result<(), String> {
    let var = |name: &str| std::env::var(name).unwrap_or_default();
    let (arch, os) = (var("CARGO_CFG_TARGET_ARCH"), var("CARGO_CFG_TARGET_OS"));
    if (arch.as_str(), os.as_str()) != ("x86_64", "linux") {
        return Err(format!("there is none for {arch} {os}"));
    }
    // A harness that is linked with musl needs it too, for nodes that use glibc: the library itself links with neither.
    let mut rustc = Command::new(var("RUSTC"));
    rustc.args(["--crate-name", "ordeal_clock", "--crate-type", "cdylib", "--edition", "2024"]);
    rustc.args(["--target", "x86_64-unknown-linux-gnu"]);
    rustc.args(["-C", "panic=abort", "-C", "opt-level=3", "-C", "lto=fat", "-C", "codegen-units=1"]);
    rustc.args(["-C", "link-arg=-nostdlib", "-C", "link-arg=-nostartfiles", "-C", "strip=symbols"]);
    // An undefined symbol would keep programs without a C library from starting.
    rustc.args(["-C", "link-arg=-Wl,-z,defs"]);
    if let Ok(linker) = std::env::var("RUSTC_LINKER") {
        rustc.arg("-C").arg(format!("linker={linker}"));
    }
    rustc.arg("-o").arg(library).arg("preload/clock.rs");
    let output = rustc.output().map_err(|e| format!("{rustc:?}: {e}"))?;
    match output.status.success() {
        true => Ok(()),
        false => Err(String::from_utf8_lossy(&output.stderr).into_owned()),
    }
}
