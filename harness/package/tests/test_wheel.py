"""Run by `try` in a venv that has only pytest and the wheel."""

import shutil

import pytest


@pytest.mark.ordeal(target="quorum-reads-writes")
def test_the_fixture_finds_the_program_of_the_wheel(cluster):
    assert shutil.which("ordeal") is None
    with cluster.fault("kill(n1)"):
        assert cluster.status().target == "quorum-reads-writes"
