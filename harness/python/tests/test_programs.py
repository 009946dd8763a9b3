"""Clients and models as functions, and assertions of the Antithesis SDK for Python."""

import json
import os
import subprocess
import sys

import pytest


def answers(source, *requests):
    lines = "".join(json.dumps(request) + "\n" for request in requests)
    ran = subprocess.run(
        [sys.executable, "-c", "import ordeal\n" + source], input=lines, capture_output=True, text=True
    )
    return [json.loads(line) for line in ran.stdout.splitlines()], ran.stderr


def test_a_client_classifies_exceptions_and_keeps_its_output_apart():
    source = """
def perform(f, key, value):
    print("debugging")
    if f != "read":
        raise {"refused": ordeal.NoEffect("full"), "cut": TimeoutError("late"), "typo": KeyError("x")}[f]
    return [key, value]
ordeal.serve_client(perform)
"""
    printed, errors = answers(source, {"f": "read", "key": 3}, {"f": "refused"}, {"f": "cut"}, {"f": "typo"})
    assert printed == [
        {"type": "ok", "value": [3, None]},
        {"type": "fail", "error": "full"},
        {"type": "info", "error": "TimeoutError: late"},
    ]
    assert "debugging" in errors and "KeyError: 'x'" in errors


def test_a_model_has_no_one_or_several_outcomes():
    source = """
def step(state, f, value, result=None):
    return {"none": [], "one": (1, 2), "any": [(1, ordeal.ANY), (2, 3)], "create": (result is ordeal.ANY, result)}[f]
ordeal.serve_model(step, 0, reads="none", with_result=["create"])
"""
    steps = [{"type": "step", "state": 0, "f": f, "value": None} for f in ["none", "one", "any", "create"]]
    assert answers(source, {"type": "init"}, *steps, steps[-1] | {"result": 7})[0] == [
        {"state": 0, "reads": ["none"], "overwrites": [], "with_result": ["create"]},
        [],
        {"state": 1, "result": 2},
        [{"state": 1}, {"state": 2, "result": 3}],
        {"state": True},
        {"state": False, "result": 7},
    ]


NODE = """
import time
from antithesis.assertions import always, sometimes
always(True, "the node starts", {})
sometimes(False, "a leader is elected", {})
print("ready", flush=True)
time.sleep(1000)
"""
CLIENT = """
import json, sys
from antithesis.assertions import always
for count, line in enumerate(sys.stdin):
    always(count < 3, "few requests", {"count": count})
    print(json.dumps({"type": "ok", "value": json.loads(line)["value"]}), flush=True)
"""


def test_assertions_of_nodes_and_clients_are_findings(tmp_path):
    pytest.importorskip("antithesis")
    (tmp_path / "node.py").write_text(NODE)
    (tmp_path / "client.py").write_text(CLIENT)
    (tmp_path / "target.toml").write_text(f"""
        name = "asserting"
        workload = "echo"
        nodes = 1
        program = "{sys.executable}"
        args = ["{{dir}}/node.py"]
        client = ["{sys.executable}", "client.py"]
        ready = {{ log = "ready" }}
    """)
    run = ["run", "--target", tmp_path, "--faults", "none", "--for", "1s", "--out", tmp_path / "run", "--json"]
    ran = subprocess.run([os.environ.get("ORDEAL", "ordeal"), *run], capture_output=True, text=True)
    findings = {finding["checker"]: finding for finding in json.loads(ran.stdout)["findings"]}
    assertions = findings.pop("assertions")
    assert {finding["verdict"] for finding in findings.values()} == {"valid"}
    [anomaly] = assertions["anomalies"]
    assert anomaly["name"] == "failed-assertion-few-requests"
    assert anomaly["message"].startswith("a client of n1 violated `always` in `client.py:5`")
    assert assertions["measurements"]["uncovered"] == ["sometimes `a leader is elected`"]
