//! Keeps the generated parts of the manual current.

use std::fs;
use std::path::Path;

/// If this environment variable is set, the parts are written instead of compared.
const REWRITE: &str = "ORDEAL_TEST_REWRITE";

/// Compares a text with what a page has between `<!-- NAME: begin -->` and `<!-- NAME: end -->`.
///
/// # Panics
/// If they differ.
#[track_caller]
pub fn assert_generated(page: &Path, name: &str, wanted: &str) {
    let text = fs::read_to_string(page).expect("the page");
    let [begin, end] = ["begin", "end"].map(|side| format!("<!-- {name}: {side} -->\n"));
    let (before, rest) = text.split_once(&begin).expect(&begin);
    let (shown, after) = rest.split_once(&end).expect(&end);
    match std::env::var_os(REWRITE) {
        Some(_) => fs::write(page, format!("{before}{begin}{wanted}{end}{after}")).expect("a writable page"),
        None => assert!(shown == wanted, "{} is out of date; run this test with {REWRITE}=1", page.display()),
    }
}
