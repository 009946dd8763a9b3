//! The AppArmor profile of the Debian package, for a program at any path.

use std::os::unix::ffi::OsStrExt;
use std::path::Path;

const PACKAGED: &str = include_str!("../../../../package/apparmor");
const PACKAGED_PROGRAM: &str = "/usr/bin/ordeal";
/// The program and its tests in the folder of one of Cargo's profiles. Cargo 1.100 has moved tests from `deps` to `build`.
const BUILT_PROGRAMS: &str = "{ordeal,deps/*,build/*/*/out/*}";
/// The name of a profile is also that of its file.
const NAME_BYTES_MAX: usize = 200;

/// The profile, after a comment that says how to load it.
pub(super) fn profile(program: &Path) -> String {
    let path = program.as_os_str().as_bytes();
    let name = name(path);
    let quoted = |path: &Path| String::from_iter(path.as_os_str().as_bytes().iter().copied().map(literal));
    let pattern = match build_folder(program) {
        Some(folder) => format!("{}/*/{BUILT_PROGRAMS}", quoted(folder)),
        None => quoted(program),
    };
    let profile =
        PACKAGED.replace(&format!("ordeal \"{PACKAGED_PROGRAM}\""), &format!("{name} \"{pattern}\""));
    format!(
        "# To load this profile now and at every boot (for a container, on its host):\n\
         #   ordeal doctor --apparmor | sudo tee /etc/apparmor.d/{name}\n\
         #   sudo apparmor_parser --replace /etc/apparmor.d/{name}\n\
         #\n{profile}"
    )
}

/// Cargo's `target`, if the program is there. Its tests need the profile too, in every one of Cargo's profiles.
fn build_folder(program: &Path) -> Option<&Path> {
    let folder = program.parent()?;
    // Other caches have that tag too.
    let has_builds = folder.join("build").is_dir();
    folder.parent().filter(|target| has_builds && target.join("CACHEDIR.TAG").is_file())
}

/// Each installation has its own, because a profile replaces that of the same name.
fn name(path: &[u8]) -> String {
    if path == PACKAGED_PROGRAM.as_bytes() {
        return "ordeal".to_owned();
    }
    let plain = |&byte: &u8| if byte.is_ascii_alphanumeric() { char::from(byte) } else { '-' };
    "ordeal".chars().chain(path.iter().map(plain)).take(NAME_BYTES_MAX).collect()
}

/// The pattern that matches only this byte.
fn literal(byte: u8) -> String {
    match byte.is_ascii_alphanumeric() || b"/._- ".contains(&byte) {
        true => char::from(byte).to_string(),
        false => format!("\\{byte:03o}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_profile_is_for_one_path_and_replaces_no_other() {
        assert!(profile(Path::new(PACKAGED_PROGRAM)).ends_with(PACKAGED));
        let other = profile(Path::new("/a b/*\"/ordeal"));
        assert!(other.contains(r#"profile ordeal-a-b----ordeal "/a b/\052\042/ordeal" flags"#), "{other}");
    }

    #[test]
    fn the_profile_of_a_build_also_serves_its_tests() {
        let target = tempfile::tempdir().unwrap();
        let program = target.path().join("debug/ordeal");
        std::fs::write(target.path().join("CACHEDIR.TAG"), "").unwrap();
        assert!(!profile(&program).contains("deps"));
        std::fs::create_dir_all(target.path().join("debug/build")).unwrap();
        let profile = profile(&program);
        assert!(
            profile.contains(&format!(
                "\"{}/*/{{ordeal,deps/*,build/*/*/out/*}}\" flags",
                target.path().display()
            )),
            "{profile}"
        );
    }
}
