"""Shows that circles.py finds circles however they are written, and only those."""

import tempfile
import unittest
from pathlib import Path

from circles import circles, imports_below

LIB = "mod a; mod b; pub use a::A; pub use b::{B, f as g};"
A = "use crate::B;\npub struct A(B);"


def found(b):
    with tempfile.TemporaryDirectory() as name:
        for file, text in {"lib.rs": LIB, "a.rs": A, "b.rs": f"pub struct B;\npub fn f() {{}}\n{b}"}.items():
            Path(name, file).write_text(text)
        return [[file.name for file in group] for group in circles(imports_below(Path(name)))]


class Circles(unittest.TestCase):
    def test_every_way_to_name_an_item_counts(self):
        for b in ["use crate::A;", "use super::{a::{A as Other}};", "fn h(_: crate::a::A) {}", "use crate::*; fn h(_: A) {}"]:
            with self.subTest(b):
                self.assertEqual(found(b), [["a.rs", "b.rs"]])

    def test_tests_comments_and_texts_do_not(self):
        for b in ["", "#[cfg(test)] mod tests { use crate::A; }", "/// See [crate::A].", 'const T: &str = "crate::A";']:
            with self.subTest(b):
                self.assertEqual(found(b), [])
