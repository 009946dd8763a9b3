//! One short, real run of every command, fault group and use case, so that `cargo test` covers them without the long
//! tests. Each test has the name of what it runs.

mod commands;
mod fault_groups;
mod use_cases;

use ordeal_testing::{Test, inventory};

/// Asserts that the module has a test for each name, and that none of them is ignored.
fn assert_tested(module: &str, names: impl IntoIterator<Item = impl AsRef<str>>) {
    for name in names {
        let path = format!("{module}::{}", name.as_ref().replace('-', "_"));
        let exists = inventory::iter::<Test>.into_iter().any(|test| test.path == path && !test.ignored);
        assert!(exists, "add the test {path}, and do not ignore it");
    }
}
