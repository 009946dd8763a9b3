"""The calls of the protocol, on real clusters."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import ask, wait_until

import ordeal
from ordeal._decode import decode
from ordeal._protocol import parse


def test_status_has_the_roles(shop):
    status = shop.status()
    assert [(node.id, node.alias) for node in status.nodes] == [("n1", "api-1"), ("n2", "api-2"), ("n3", "db-1")]
    assert (status.target, status.inside, status.node("db").state) == ("shop", False, "running")
    assert status.node("db").data_dir.is_dir()
    assert shop.primaries() == ["n3"]
    with pytest.raises(KeyError, match="api-1, api-2"):
        status.node("api")


def test_a_fault_lasts_for_its_block(shop):
    api = shop.address("api-1", 7000)
    with shop.fault("partition(api | db)") as partition:
        assert shop.status().faults == [partition]
        assert ["n1", "n3"] in partition.effects["link-cut"]
        assert ask(api, "read block") == "unavailable"
    assert ask(api, "read block") == "[]"


def test_an_exception_heals_and_waits_too(shop):
    with pytest.raises(ZeroDivisionError), shop.fault("kill(db)"):
        assert shop.status().node("db").state == "down"
        assert ask(shop.address("api-1", 7000), "read exception") == "unavailable"
        raise ZeroDivisionError
    assert ask(shop.address("db", 7000), "read exception") == "[]"


def test_a_block_may_heal_its_fault_early(shop):
    with shop.fault("pause(db)") as pause:
        assert shop.heal().healed == [pause]


def test_commands_and_logs(shop):
    assert shop.exec("db", ["sh", "-c", "echo out; echo err >&2; exit 3"]) == ordeal.CommandOutput(3, "out\n", "err\n")
    assert shop.exec(None, ["true"]).exit_code == 0
    assert ["listening on 10.78.0.2"] in [file.lines for file in shop.logs("api-2", 1)]
    with pytest.raises(ordeal.Unavailable):
        shop.exec("db", ["sleep", "600"], timeout_s=0.05)
    with pytest.raises(TypeError, match="must be a list"):
        shop.exec("db", "ls -l")


def test_operations_and_load(cluster):
    assert cluster.invoke("add", 1_000_000_000, key=0).type == "ok"
    assert cluster.invoke("read", key=0, node="api-2") == ordeal.Completion("ok", [1_000_000_000], None, "n2")
    cluster.start_load()
    wait_until(lambda: cluster.status().operations.ok > 20)
    assert cluster.stop_load().ok > 20
    assert cluster.check() == []


def test_threads_get_their_own_answers(shop):
    with ThreadPoolExecutor(8) as threads:
        outputs = threads.map(lambda number: shop.exec("db", ["echo", str(number)]).stdout, range(24))
    assert list(map(int, outputs)) == list(range(24))


def test_malformed_requests_leave_the_cluster_as_it_was(shop):
    with shop.fault("kill(api-1)"):
        before = shop.status()
        for error, request in [
            (ordeal.InvalidRequest, lambda: shop.inject("explode(db)")),
            (ordeal.InvalidRequest, lambda: shop.inject("partition(api | cache)")),
            (ordeal.InvalidRequest, lambda: shop.inject("x" * (2 << 20))),
            (ordeal.InvalidRequest, lambda: shop.inject(None)),
            (ordeal.InvalidRequest, lambda: shop.heal(999)),
            (ordeal.InvalidRequest, lambda: shop.address("api", 7000)),
            (ordeal.InvalidRequest, lambda: shop.address("db", 70000)),
            (ordeal.InvalidRequest, lambda: shop.invoke("add", float("nan"), key=1)),
            (ordeal.InvalidRequest, lambda: shop.exec("db", [])),
            (ordeal.InvalidRequest, lambda: shop.call("explode")),
            (ordeal.InvalidRequest, lambda: shop.call("heal", version=2)),
            (ordeal.InvalidRequest, lambda: shop.call("heal", all=True)),
            (ordeal.Conflict, lambda: shop.inject("pause(api-1)")),
            (ordeal.Unavailable, lambda: shop.wait_ready("api-1", timeout_s=0.05)),
        ]:
            with pytest.raises(error):
                request()
            assert shop.status() == before


def test_answers_of_a_later_version_are_understood():
    assert decode(ordeal.Anomaly, {"name": "a", "message": "b", "new": 1}) == ordeal.Anomaly("a", "b")
    with pytest.raises(ordeal.Refused, match="why") as refused:
        parse(json.dumps({"error": {"code": "new", "message": "why"}}).encode())
    assert refused.value.code == "new"


def test_broken_answers_are_protocol_errors():
    for line in [b"", b"[]", b"7", b'{"ok":7}', b'{"error":{}}']:
        with pytest.raises(ordeal.ProtocolError):
            parse(line)
    with pytest.raises(ordeal.ProtocolError, match="message"):
        decode(ordeal.Anomaly, {"name": "a"})
