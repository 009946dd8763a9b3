"""Shows that circles.py finds circles however they are written, and only those."""

import tempfile
import unittest
from pathlib import Path

from circles import circles, imports_below

LIB = "mod a; mod b; pub use a::A; pub use b::{B, f as g};"
A = "use crate::B;\npub struct A(B);"


def circles_among(files):
    with tempfile.TemporaryDirectory() as name:
        for file, text in files.items():
            Path(name, file).parent.mkdir(exist_ok=True)
            Path(name, file).write_text(text)
        return [[file.name for file in group] for group in circles(imports_below(Path(name)))]


def found(b):
    return circles_among({"lib.rs": LIB, "a.rs": A, "b.rs": f"pub struct B;\npub fn f() {{}}\n{b}"})


class Circles(unittest.TestCase):
    def test_every_way_to_name_an_item_counts(self):
        for b in ["use crate::A;", "use super::{a::{A as Other}};", "fn h(_: crate::a::A) {}", "use crate::*; fn h(_: A) {}"]:
            with self.subTest(b):
                self.assertEqual(found(b), [["a.rs", "b.rs"]])

    def test_a_module_is_imported_with_what_it_re_exports(self):
        files = {
            "lib.rs": "mod a; mod b;",
            "a.rs": "pub mod inner; pub use inner::Inner;\nuse crate::b::B;\npub struct A(B);",
            "a/inner.rs": "pub struct Inner;",
        }
        for path, expected in [("a::Inner", [["a.rs", "b.rs"]]), ("a::inner::Inner", [])]:
            with self.subTest(path):
                self.assertEqual(circles_among(files | {"b.rs": f"pub struct B(crate::{path});"}), expected)

    def test_tests_comments_and_texts_do_not(self):
        for b in ["", "#[cfg(test)] mod tests { use crate::A; }", "/// See [crate::A].", 'const T: &str = "crate::A";']:
            with self.subTest(b):
                self.assertEqual(found(b), [])
