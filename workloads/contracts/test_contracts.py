"""Validates the contracts that `ordeal new target` writes, and the captured traffic of real runs against them.

The whole contract is compared with the reference, and the business core with the service that is written beside it.
`ORDEAL` names the program. Run this with `.ci/run contracts`.
"""

import json
import os
import re
import shutil
import socket
import subprocess
import tempfile
from collections import defaultdict
from pathlib import Path
from typing import NamedTuple
from urllib.parse import parse_qsl, urlsplit

import dpkt
import pytest
import yaml
from openapi_core import Config, OpenAPI
from openapi_core.exceptions import OpenAPIError
from openapi_core.testing import MockRequest, MockResponse
from openapi_schema_validator import OAS31Validator

USE_CASES = sorted(file.parent.name for file in Path(__file__).parents[1].glob("src/use_cases/*/openapi.yaml"))
FILES = {"core": "openapi.yaml", "pattern": "openapi-with-pattern.yaml"}
CLIENTS = socket.inet_aton("10.78.0.254")
INT32_MAX = 2**31 - 1
# Operations that a short run without faults may lack.
RARE = {"accounts": {"join", "leave"}, "telecom": {"join", "leave"}, "iot": {"status"}, "stocks": {"renew", "release"}}


class Exchange(NamedTuple):
    method: str
    url: str
    request: bytes
    status: int
    response: bytes
    request_type: str = "application/json"
    response_type: str = "application/json"


def ordeal(*args):
    return subprocess.run([os.environ["ORDEAL"], *args], capture_output=True, text=True, timeout=180, check=False)


@pytest.fixture
def folder():
    """A folder that PostgreSQL's user can enter, unlike pytest's own."""
    path = Path(tempfile.mkdtemp())
    path.chmod(0o755)
    yield path
    shutil.rmtree(path)


def new_contract(folder, use_case, mode):
    done = ordeal("new", "target", folder / "target", "--from", use_case)
    assert done.returncode == 0, done.stderr
    return yaml.load((folder / "target" / FILES[mode]).read_text(), yaml.CSafeLoader)


def streams(capture):
    """The bytes of the clients' connections, by client port and server: what was sent, and what was received."""
    segments = defaultdict(lambda: ({}, {}))
    with capture.open("rb") as file:
        for _, frame in dpkt.pcap.Reader(file):
            ip = dpkt.ethernet.Ethernet(frame).data
            tcp = getattr(ip, "tcp", None)
            if tcp and tcp.data and ip.src == CLIENTS:
                segments[tcp.sport, ip.dst][0][tcp.seq] = tcp.data
            elif tcp and tcp.data and ip.dst == CLIENTS:
                segments[tcp.dport, ip.src][1][tcp.seq] = tcp.data
    return [(reassemble(sent), reassemble(received)) for sent, received in segments.values()]


def reassemble(segments):
    """The stream up to its first gap."""
    first = next(iter(segments), 0)
    stream = bytearray()
    for offset, data in sorted(((seq - first) % 2**32, data) for seq, data in segments.items()):
        if offset <= len(stream):
            stream[offset : offset + len(data)] = data
    return bytes(stream)


def exchanges(capture):
    for sent, received in streams(capture):
        while sent and received:
            try:
                request, sent = take(dpkt.http.Request, sent)
                response, received = take(dpkt.http.Response, received)
            except dpkt.UnpackError:
                break  # The connection ended within a message, or is not HTTP.
            types = [message.headers.get("content-type", "") for message in (request, response)]
            yield Exchange(request.method, request.uri, request.body, int(response.status), response.body, *types)


def take(kind, stream):
    message = kind(stream)
    return message, message.data


def distinct(traffic):
    """One of each group of exchanges that differ only in small numbers, because validation is slow."""
    return {(re.sub(r"[1-9]\d{0,5}", "1", str(exchange)), exchange.status): exchange for exchange in traffic}.values()


def validator(contract):
    """Does not validate the document itself, which is slow and has its own test."""
    return OpenAPI.from_dict(contract, config=Config(spec_validator_cls=None))


def mismatch(api, exchange):
    url = urlsplit(exchange.url)
    query = dict(parse_qsl(url.query, keep_blank_values=True))
    request = MockRequest(
        "http://n1:8080",
        exchange.method,
        url.path,
        args=query,
        data=exchange.request,
        content_type=exchange.request_type,
    )
    response = MockResponse(exchange.response, exchange.status, content_type=exchange.response_type)
    try:
        api.validate_request(request)
        # The schema of a stream only says that it is text, and the validator cannot read one.
        if exchange.response_type != "text/event-stream":
            api.validate_response(request, response)
    except OpenAPIError as error:
        return f"{str(exchange)[:400]}: {str(error.__cause__ or error)[:400]}"
    return None


def operations(contract):
    """For each operation: its id, a pattern of its request line, and the names of its parameters."""
    for path, item in contract["paths"].items():
        for method in item.keys() - {"parameters"}:
            parameters = item.get("parameters", []) + item[method].get("parameters", [])
            line = re.compile(method.upper() + " " + re.sub(r"\{\w+\}", "[^/?]+", path) + r"(\?.*)?")
            yield item[method]["operationId"], line, {parameter.get("name") for parameter in parameters}


@pytest.mark.parametrize("mode", FILES)
@pytest.mark.parametrize("use_case", USE_CASES)
def test_traffic_fits_the_contract(folder, use_case, mode):
    contract = new_contract(folder, use_case, mode)
    system = ["--target", folder / "target"] if mode == "core" else [use_case]
    load = ["--faults", "none", "--warmup", "0s", "--for", "2s", "--rate", "100", "--keys", "4", "--seed", "1"]
    capture = folder / "traffic.pcap"
    # Probes beyond a limit break the schemas on purpose. The others are slow, so only one mode has them.
    probes = "probes=in-range" if mode == "core" else "probes=none"
    done = ordeal("run", *system, *load, "--promise", probes, "--pcap", capture, "--out", folder / "run")
    # Other tests judge the verdict, which a run this short may leave undecided.
    assert done.returncode in (0, 1, 3), done.stdout + done.stderr
    # The runner, not the workload, asks the references for their leaders.
    traffic = distinct(exchange for exchange in exchanges(capture) if exchange.url != "/raft/status")

    api = validator(contract)
    found = [why for exchange in traffic if (why := mismatch(api, exchange))]
    assert not found, "\n".join(found[:5])
    for name, line, parameters in operations(contract):
        sent = [exchange for exchange in traffic if line.fullmatch(f"{exchange.method} {exchange.url}")]
        if name not in RARE.get(use_case, ()):
            assert any(exchange.status < 300 for exchange in sent), f"no {name} succeeded"
        # The validator ignores parameters that the contract does not have.
        assert {key for exchange in sent for key, _ in parse_qsl(urlsplit(exchange.url).query)} <= parameters, name


def objects(node):
    if isinstance(node, dict):
        yield node
        node = list(node.values())
    for child in node if isinstance(node, list) else []:
        yield from objects(child)


@pytest.mark.parametrize("mode", FILES)
@pytest.mark.parametrize("use_case", USE_CASES)
def test_the_document_suits_generators(folder, use_case, mode):
    contract = new_contract(folder, use_case, mode)
    OpenAPI.from_dict(contract)
    components = {f"#/components/{kind}/{name}" for kind, named in contract["components"].items() for name in named}
    assert {node["$ref"] for node in objects(contract) if "$ref" in node} == components
    for node in objects(contract):
        if node.get("type") in ("integer", ["integer", "null"]) and node.get("maximum", 2**63) > INT32_MAX:
            assert node.get("format") == "int64", node
        if "properties" in node:
            assert set(node.get("required", [])) <= node["properties"].keys(), node
        examples = [example["value"] for example in node.get("examples", {}).values()]
        for example in examples + ([node["example"]] if "example" in node else []):
            OAS31Validator({**node.get("schema", node), "components": contract["components"]}).validate(example)
    if mode == "core":
        assert not re.search("x-pattern|What the pattern adds|It also lists", json.dumps(contract))


ORDER = b'{"id": "e1", "source": "s1", "timestamp": 1, "sku": "p1", "kind": "stock", "delta": %d}'
PRICE = b'{"request_id": "u1", "price": 1}'
PRICE_WITH_TOKEN = b'{"request_id": "u1", "price": 1, "token": 7}'


@pytest.mark.parametrize(
    ("use_case", "mode", "exchange", "fits"),
    [
        ("stocks", "core", Exchange("PUT", "/prices/s1", PRICE, 200, b"{}"), True),
        ("stocks", "core", Exchange("PUT", "/prices/s1", PRICE_WITH_TOKEN, 200, b"{}"), False),
        ("stocks", "pattern", Exchange("PUT", "/prices/s1", PRICE, 200, b'{"token": 7}'), False),
        ("stocks", "pattern", Exchange("PUT", "/prices/s1", PRICE_WITH_TOKEN, 200, b"{}"), False),
        ("stocks", "core", Exchange("GET", "/leases/s1", b"", 200, b'{"holder": null, "token": null}'), False),
        ("patients", "pattern", Exchange("GET", "/patients/p1/entries", b"", 200, b'{"entries": []}'), True),
        ("orders", "core", Exchange("POST", "/events", ORDER % 1, 200, b'{"status": "accepted"}'), True),
        ("orders", "core", Exchange("POST", "/events", ORDER % 0, 200, b'{"status": "accepted"}'), False),
        ("accounts", "core", Exchange("GET", "/balances?ids=a1,a2", b"", 200, b'{"balances": {}}'), True),
        ("accounts", "core", Exchange("GET", "/balances?ids=", b"", 200, b'{"balances": {}}'), False),
    ],
)
def test_the_validator_tells_right_from_wrong(folder, use_case, mode, exchange, fits):
    found = mismatch(validator(new_contract(folder, use_case, mode)), exchange)
    assert (not found) == fits, found
