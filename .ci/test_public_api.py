"""Shows that public_api.py notices each kind of break, and accepts compatible changes."""

import tempfile
import unittest
from pathlib import Path

from public_api import Api, breaks, describe

LIBRARY = """
mod private { pub fn open(path: &str) -> usize { path.len() } }
pub use private::open;
#[derive(Clone)]
pub struct Step { pub at: u64 }
impl Step { pub fn end(&self) -> u64 { 0 } }
pub enum Verdict { Valid, Invalid(u8) }
pub fn judge() -> Verdict { Verdict::Valid }
pub trait Fault { fn name(&self); }
"""


def api(source):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "Cargo.toml").write_text('[package]\nname = "a"\nedition = "2024"\n[lib]\npath = "a.rs"\n')
        (folder / "a.rs").write_text(source)
        return Api(describe(folder, folder / "target"))


class PublicApi(unittest.TestCase):
    def test_breaks_are_named(self):
        released = api(LIBRARY)
        for old, new, expected in [
            ("pub use private::open;", "", "function a::open: removed"),
            ("path: &str", "path: String", "function a::open: changed"),
            ("end(&self)", "end(&self, _: u8)", "function a::Step::end: changed"),
            ("pub at: u64", "pub at: u64, pub node: u8", "fields of a::Step: added node"),
            ("pub at: u64", "pub at: u64, node: u8", "fields of a::Step: can no longer be listed in full"),
            ("pub at: u64", "pub at: u32", "struct field a::Step::at: changed"),
            ("-> Verdict { Verdict::Valid }", "-> Step { Step { at: 0 } }", "function a::judge: changed"),
            ("#[derive(Clone)]", "", "impl Clone for a::Step: removed"),
            ("Valid,", "Valid, Unknown,", "variants of a::Verdict: added Unknown"),
            ("pub enum", "#[non_exhaustive] pub enum", "variants of a::Verdict: can no longer be listed in full"),
            ("fn name(&self);", "fn name(&self); fn heal(&self);", "required items of a::Fault: added heal"),
        ]:
            with self.subTest(expected):
                self.assertEqual(breaks(released, api(LIBRARY.replace(old, new))), [expected])

    def test_compatible_changes_pass(self):
        changed = LIBRARY.replace("path", "file").replace("private", "files").replace("Verdict", "Outcome")
        changed = changed.replace("fn name(&self);", "fn name(&self) {} fn heal(&self) {}")
        changed += "#[deprecated] pub type Verdict = Outcome; pub fn close() {}"
        self.assertEqual(breaks(api(LIBRARY), api(changed)), [])
