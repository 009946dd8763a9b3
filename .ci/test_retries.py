"""Runs the smoke audit with a stand-in for `ordeal`, to show that it can fail."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path


def audit(*cases):
    """Each case has the expected verdict, and the exit codes of the first and the second run."""
    with tempfile.TemporaryDirectory() as name:
        root = Path(name)
        shutil.copytree(Path(__file__).parent, root / ".ci")
        (root / ".ci/audits").write_text("".join(f"case{n} {case}\n" for n, case in enumerate(cases)))
        ordeal = root / "target/long/ordeal"
        ordeal.parent.mkdir(parents=True)
        ordeal.write_text('#!/bin/sh\n[ "$5" = 1 ] && exit "$2" || exit "$3"\n')
        ordeal.chmod(0o755)
        return subprocess.run([root / ".ci/run", "audits"], capture_output=True, text=True)


class Retries(unittest.TestCase):
    def test_a_few_retries_pass_and_are_listed(self):
        done = audit("valid 0 1", "invalid 1 0", "valid 3 0")
        self.assertEqual((done.returncode, done.stdout.count("retried: ")), (0, 2))

    def test_regressions_fail(self):
        for cases in [["valid 1 0"], ["valid 3 3"], ["invalid 1 1"], ["invalid 4 0"], ["invalid 1 0"] * 4]:
            with self.subTest(cases):
                done = audit(*cases)
                self.assertNotEqual(done.returncode, 0)
                self.assertIn("FAILED", done.stdout + done.stderr)
