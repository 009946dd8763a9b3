//! Stops the build on systems on which Ordeal cannot run, and lets a debug build start quickly.

const DOCKER_RUN: &str = include_str!("../package/docker-run").trim_ascii_end();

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
    }
}
