"""Tests the benchmark with a fake `ordeal`. No test needs Cosmic Ray."""

import importlib.metadata
import io
import shutil
import tempfile
import unittest
from contextlib import redirect_stderr, redirect_stdout
from pathlib import Path
from unittest import mock

import bench
import mutations
from bench import Result
from mutations import USE_CASES, Mutant, Unusable

SOURCE = """\
def withdraw(balances, name):
    if name not in balances:
        raise KeyError(
            name
        )
    balances[name] -= 1
    balances[name] -= 1
    return balances[name]
"""
# The fourth argument is the copy of the target.
FAKE_ORDEAL = """#!/bin/sh
here=$(dirname "$0")
echo "$4" >>"$here/calls"
case $4 in */unmutated/target) . "$here/unmutated" ;; *) . "$here/mutated" ;; esac
"""
LOCK = "iot/lock-reading"


def mutant(name: str) -> Mutant:
    return Mutant(f"iot/{name}", "iot.py", "a = 1\n", "a = 2\n")


class Running(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.journal = self.folder / "out/safeguards/results.jsonl"
        self.ordeal = self.folder / "ordeal"
        self.ordeal.write_text(FAKE_ORDEAL)
        self.ordeal.chmod(0o755)
        self.behave("exit 1")

    def behave(self, mutated: str, unmutated: str = "exit 0") -> None:
        (self.folder / "mutated").write_text(mutated)
        (self.folder / "unmutated").write_text(unmutated)

    def bench(self, *arguments: str) -> tuple[int, str, int]:
        """Returns the exit code, the report and the number of runs."""
        calls = self.folder / "calls"
        calls.write_text("")
        with redirect_stdout(io.StringIO()) as output, redirect_stderr(io.StringIO()):
            code = bench.main(["safeguards", f"--ordeal={self.ordeal}", f"--out={self.folder}/out", *arguments])
        return code, output.getvalue(), len(calls.read_text().splitlines())

    def test_resumes_without_repeating_a_run(self) -> None:
        self.assertEqual(self.bench("--use-cases", "iot", "--sample", "2")[2], 1 + 2)
        _, report, runs = self.bench("--use-cases", "iot", "--sample", "3")
        self.assertEqual(runs, 1 + 1)
        self.assertEqual(self.bench("--use-cases", "iot", "--sample", "3"), (0, report, 0))

    def test_repeats_a_run_whose_line_was_cut_off(self) -> None:
        self.bench("--use-cases", "iot", "--sample", "2")
        self.journal.write_bytes(self.journal.read_bytes()[:-5])
        self.assertEqual(self.bench("--use-cases", "iot", "--sample", "2")[2], 1 + 1)
        self.assertEqual(self.bench("--use-cases", "iot", "--sample", "2")[2], 0)

    def test_another_seed_or_program_runs_again(self) -> None:
        self.bench("--only", LOCK)
        self.assertEqual(self.bench("--only", LOCK, "--seed", "2")[2], 2)
        self.ordeal.write_text(FAKE_ORDEAL + "# another build\n")
        self.assertEqual(self.bench("--only", LOCK)[2], 2)

    def test_only_the_copy_is_mutated(self) -> None:
        self.behave("""! grep -q '+ LOCK' "$4/iot.py" """, unmutated="""grep -q '+ LOCK' "$4/iot.py" """)
        self.assertIn("## Survivors", self.bench("--only", LOCK)[1])
        self.assertIn("+ LOCK", (mutations.APPLICATION / "iot.py").read_text())

    def test_the_exit_code_gives_the_result(self) -> None:
        for code, result in [(0, "survived"), (1, "caught"), (3, "undecided"), (4, "did not start")]:
            self.behave(f"exit {code}")
            self.bench("--only", LOCK, "--seed", str(code))
            self.assertIn(result, self.journal.read_text().splitlines()[-1])

    def test_a_failure_of_the_setup_records_nothing(self) -> None:
        for mutated, unmutated, message in [("exit 1", "exit 3", "not VALID"), ("exit 2", "exit 0", "code 2")]:
            self.behave(mutated, unmutated)
            with self.assertRaisesRegex(Unusable, message):
                self.bench("--only", LOCK)
            self.assertFalse(self.journal.exists())

    def test_a_run_that_hangs_is_undecided(self) -> None:
        self.behave("exec sleep 600")
        self.assertIn("## Undecided", self.bench("--only", LOCK, "--timeout", "2")[1])

    def test_jobs_run_at_the_same_time(self) -> None:
        all_began = """[ "$(ls "$here"/began-* | wc -l)" = 3 ]"""
        self.behave(f"""touch "$here/began-$$"; until {all_began}; do sleep 0.1; done; exit 1""")
        report = self.bench("--use-cases", "iot", "--sample", "3", "--jobs", "3", "--timeout", "60")[1]
        self.assertIn("3 of 3 (100 %)", report)

    def test_more_misses_than_the_limit_fail(self) -> None:
        self.behave("exit 0")
        self.assertEqual(self.bench("--only", LOCK, "--max-misses", "1")[0], 0)
        self.assertEqual(self.bench("--only", LOCK, "--max-misses", "0")[0], 1)

    def test_catching_an_allowed_mutant_fails(self) -> None:
        code, report, _ = self.bench("--only", "claims/request-id-add-document")
        self.assertEqual(code, 1)
        self.assertIn("## Caught, although labelled as allowed", report)


class Sampling(unittest.TestCase):
    def test_a_sample_depends_only_on_the_seed_and_the_ids(self) -> None:
        mutants = [mutant(str(number)) for number in range(100)]
        chosen = set(bench.sample(mutants, 10, seed=1))
        self.assertEqual(len(chosen), 10)
        self.assertEqual(chosen, set(bench.sample(mutants[::-1], 10, seed=1)))
        self.assertLess(chosen, set(bench.sample(mutants, 20, seed=1)))
        self.assertNotEqual(chosen, set(bench.sample(mutants, 10, seed=2)))
        self.assertEqual(bench.sample(mutants, None, seed=1), mutants)


class Scoring(unittest.TestCase):
    def test_allowed_survivors_and_mutants_that_did_not_start_do_not_count(self) -> None:
        results = {mutant(result.name): result for result in Result} | {mutant("same"): Result.SURVIVED}
        report = bench.report(results, {"iot/same": "It is equivalent."})
        self.assertIn("| all | 5 | 1 | 1 | 1 | 1 | 1 | 1 of 3 (33 %) |", report)
        self.assertIn("(model-labelled)\n\n`iot/same`: It is equivalent.", report)
        self.assertIn("-a = 1\n+a = 2", report)
        self.assertNotIn("iot/CAUGHT", report)

    def test_there_is_no_score_if_nothing_counts(self) -> None:
        self.assertIn("| none |", bench.report({mutant("a"): Result.NOT_STARTED}, {}))

    def test_a_label_without_a_mutant_is_an_error(self) -> None:
        with self.assertRaisesRegex(Unusable, "iot/apply_once"):
            mutations.allowed_reasons("service", [mutant("a")])


class Mutating(unittest.TestCase):
    def test_ids_are_distinct_and_survive_other_edits(self) -> None:
        def ids(source: str) -> list[str]:
            return [mutant.id for mutant in mutations.identify("iot", source, mutations.deleted_statements(source))]

        self.assertEqual(len(set(ids(SOURCE))), 3)
        self.assertEqual(ids(SOURCE), ids("LIMIT = 1\n\n\n" + SOURCE))

    def test_a_deletion_removes_the_whole_statement(self) -> None:
        deleted = SOURCE.replace("raise KeyError(\n            name\n        )", "pass")
        self.assertIn(deleted, mutations.deleted_statements(SOURCE))

    def test_a_missing_tool_is_named_with_its_remedy(self) -> None:
        missing = mock.patch("importlib.metadata.version", side_effect=importlib.metadata.PackageNotFoundError)
        with missing, self.assertRaisesRegex(Unusable, "cosmic-ray .* pip install"):
            mutations.service_mutants(["iot"])

    def test_every_safeguard_still_applies(self) -> None:
        mutants = mutations.safeguard_mutants(USE_CASES)
        self.assertEqual(len({mutant.id for mutant in mutants}), len(mutants))
        self.assertEqual({mutant.use_case for mutant in mutants}, set(USE_CASES))
        for each in mutants:
            self.assertNotEqual(each.source, each.original)
            compile(each.source, each.id, "exec")

    def test_a_safeguard_that_no_longer_applies_is_named(self) -> None:
        copy = Path(self.enterContext(tempfile.TemporaryDirectory()), "app")
        shutil.copytree(mutations.APPLICATION, copy)
        (copy / "iot.py").write_text("")
        with self.assertRaisesRegex(Unusable, "lock-reading no longer applies"):
            mutations.safeguard_mutants(USE_CASES, copy)


if __name__ == "__main__":
    unittest.main()
