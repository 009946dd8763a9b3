"""Shows that public_api.py notices each kind of break and every new item, and accepts compatible changes."""

import tempfile
import unittest
from pathlib import Path

from public_api import Api, additions, breaks

LIBRARY = """
mod private { pub fn open(path: &str) -> usize { path.len() } }
pub use private::open;
#[derive(Clone)]
pub struct Step { pub at: u64 }
impl Step { pub fn end(&self) -> u64 { 0 } }
pub enum Verdict { Valid, Invalid(u8) }
pub fn judge() -> Verdict { Verdict::Valid }
pub trait Fault { fn name(&self); }
impl Fault for String { fn name(&self) {} }
pub mod disk { pub struct Error; }
pub mod net { pub struct Error; }
pub fn sync() -> disk::Error { panic!() }
pub async fn run(_: &str) { let held = 1; async {}.await; drop(held) }
pub async fn generic<T>(_: T) {}
pub struct List<T>(pub T);
impl<T> List<T> { pub fn len(&self) {} }
pub struct Bytes(u8);
impl Iterator for Bytes { type Item = u8; fn next(&mut self) -> Option<Self::Item> { None } }
"""


def api(source, known=None):
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        (folder / "Cargo.toml").write_text('[package]\nname = "a"\nedition = "2024"\n[lib]\npath = "a.rs"\n')
        (folder / "a.rs").write_text(f"#![allow(warnings)]{source}")
        return Api(folder, known or {}).facts


class PublicApi(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.released = api(LIBRARY)

    def test_breaks_are_named(self):
        for old, new, expected in [
            ("pub use private::open;", "", "function a::open: removed"),
            ("pub fn judge", "#[doc(hidden)] pub fn judge", "function a::judge: removed"),
            ("path: &str", "path: String", "function a::open: changed"),
            ("end(&self)", "end(&self, _: u8)", "function a::Step::end: changed"),
            ("pub at: u64", "pub at: u64, pub node: u8", "all fields of a::Step: added node"),
            ("pub at: u64", "pub at: u64, node: u8", "all fields of a::Step: removed"),
            ("pub at: u64", "pub at: u32", "struct field a::Step::at: changed"),
            ("#[derive(Clone)]", "", "impl clone::Clone for a::Step: removed"),
            ("Valid,", "Valid, Unknown,", "all variants of a::Verdict: added Unknown"),
            ("pub enum", "#[non_exhaustive] pub enum", "all variants of a::Verdict: removed"),
            ("disk { pub struct Error;", "disk { pub struct Error {}", "shape of a::disk::Error: changed"),
            ("fn name(&self);", "fn name(&self); fn heal(&self);", "all required items of a::Fault: added heal"),
            ("-> disk::", "-> net::", "function a::sync: changed"),
            ("held = 1", "held = std::rc::Rc::new(1)", "result of a::run: removed"),
            ("impl<T>", "impl<T: Copy>", "function a::List::len: changed"),
            ("Item = u8", "Item = u16", "impl iter::Iterator for a::Bytes: changed"),
            ("impl Fault for String { fn name(&self) {} }", "", "impl a::Fault for string::String: removed"),
            ("Bytes(u8)", "Bytes(std::cell::Cell<u8>)", "impl marker::Sync for a::Bytes: removed"),
        ]:
            with self.subTest(expected):
                source = LIBRARY.replace(old, new)
                if "heal" in new:
                    source = source.replace("fn name(&self) {}", "fn name(&self) {} fn heal(&self) {}")
                found = breaks(self.released, api(source, self.released))
                self.assertTrue(any(line.startswith(expected) for line in found), found)

    def test_compatible_changes_pass(self):
        changed = LIBRARY.replace("path", "file").replace("private", "files").replace("Verdict", "Outcome")
        changed = changed.replace("fn name(&self);", "fn name(&self) {} fn heal(&self) {}")
        changed += "#[deprecated] pub type Verdict = Outcome; pub fn close() {}"
        self.assertEqual(breaks(self.released, api(changed, self.released)), [])

    def test_only_visible_items_are_new(self):
        hidden = "#[doc(hidden)] pub mod internal { pub trait Mark {} impl Mark for crate::Step {} pub fn f() {} }"
        now = api(f"{LIBRARY} {hidden} impl Step {{ pub fn start(&self) {{}} }}", self.released)
        self.assertEqual(additions(self.released, now), ["function a::Step::start\tfn(&a::Step)"])
        self.assertEqual(api(f"#![doc(hidden)] {LIBRARY}"), {})
