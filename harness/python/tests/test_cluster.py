"""How clusters start and end."""

import multiprocessing
import os
import shutil
import time

import pytest
from support import SHOP, crash, processes_naming

import ordeal
from ordeal._server import bundled_program


@pytest.fixture
def run(tmp_path):
    yield tmp_path / "run"
    assert processes_naming(tmp_path / "run") == []


def test_a_missing_program_names_the_remedy(monkeypatch, tmp_path):
    monkeypatch.delenv("ORDEAL", raising=False)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr("ordeal._server.bundled_program", lambda site: None)
    with pytest.raises(ordeal.ProgramError, match="cannot run ordeal.*variable ORDEAL"):
        ordeal.Cluster.start(SHOP)


@pytest.mark.parametrize("place", ["bin/ordeal", "lib/site/bin/ordeal"], ids=["venv", "target"])
def test_only_a_program_from_the_wheel_counts_as_bundled(tmp_path, place):
    site = tmp_path / "lib/site"
    record = site / "ordeal-1.0.dist-info/RECORD"
    for file in (record, tmp_path / "bin/ordeal", tmp_path / place):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.touch()
    record.write_text("ordeal/__init__.py,,\n")
    assert bundled_program(site) is None
    record.write_text("ordeal/__init__.py,,\n../../bin/ordeal,,\n")
    assert bundled_program(site) == str(tmp_path / place)


def test_a_failed_start_has_the_reason(run):
    with pytest.raises(ordeal.StartError, match="--no-such-flag"):
        ordeal.Cluster.start(SHOP, "--out", run, "--no-such-flag")


def test_much_on_stderr_does_not_block(monkeypatch, tmp_path, run):
    program = shutil.which(os.environ.get("ORDEAL", "ordeal"))
    noisy = tmp_path / "noisy"
    noisy.write_text(f'#!/bin/sh\nhead -c 1000000 /dev/zero >&2\nexec "{program}" "$@"\n')
    noisy.chmod(0o755)
    monkeypatch.setenv("ORDEAL", str(noisy))
    with ordeal.Cluster.start(SHOP, "--out", run) as cluster:
        assert cluster.stop() == cluster.stop()
    with pytest.raises(ordeal.ConnectionLost):
        cluster.status()


def test_leaving_raises_a_violation(run):
    with pytest.raises(ordeal.Violation, match="db") as violation, ordeal.Cluster.start(SHOP, "--out", run) as cluster:
        crash(cluster, "db")
    assert violation.value.report.report.is_file()


def test_an_exception_comes_first_and_names_the_report(run, capsys):
    with pytest.raises(ZeroDivisionError), ordeal.Cluster.start(SHOP, "--out", run) as cluster:
        crash(cluster, "db")
        raise ZeroDivisionError
    assert str(run / "report.html") in capsys.readouterr().err


def test_an_interrupt_ends_it_despite_a_forked_child(run):
    child = multiprocessing.get_context("fork").Process(target=time.sleep, args=[600], daemon=True)
    with pytest.raises(KeyboardInterrupt), ordeal.Cluster.start(SHOP, "--out", run) as cluster:
        child.start()
        raise KeyboardInterrupt
    child.kill()
    child.join()
    # One that had to be killed leaves its socket, and no report.
    assert not cluster.socket.exists() and (run / "report.html").is_file()


def test_attaching_leaves_it_running(shop, monkeypatch):
    with pytest.raises(ordeal.NoCluster, match="ORDEAL_CONTROL"):
        ordeal.Cluster.attach()
    monkeypatch.setenv("ORDEAL_CONTROL", str(shop.socket))
    with ordeal.Cluster.attach() as attached:
        status = attached.status()
    assert shop.status() == status
