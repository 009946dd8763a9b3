"""The cluster's host names, outside its sandbox."""

import asyncio
import socket

import pytest
from support import ask


def test_names_and_addresses_reach_their_nodes(shop):
    with shop.resolve_hosts():
        for host in ["n3", "db", "DB", "db-1", b"db-1", "10.78.0.3"]:
            assert ask((host, 7000), "address") == "10.78.0.3"
        assert [ask(info[4], "address") for info in socket.getaddrinfo("api", "7000")] == ["10.78.0.1", "10.78.0.2"]
        assert socket.getaddrinfo("db", None)[0][4] == ("10.78.0.3", 0)
        with pytest.raises(socket.gaierror, match="only TCP"):
            socket.getaddrinfo("db", 7000, type=socket.SOCK_DGRAM)


def test_names_work_in_asyncio(shop):
    async def address():
        reader, writer = await asyncio.open_connection("db", 7000)
        writer.write(b"address\n")
        answer = await reader.readline()
        writer.close()
        return answer

    with shop.resolve_hosts():
        assert asyncio.run(address()) == b"10.78.0.3\n"


def test_other_names_are_passed_on(shop, monkeypatch):
    monkeypatch.setattr(socket, "getaddrinfo", lambda *arguments: arguments)
    with shop.resolve_hosts():
        for host in ["localhost", "n4", "db.example", "10.78.0.4", None]:
            assert socket.getaddrinfo(host, 80, flags=2) == (host, 80, 0, 0, 0, 2)


def test_it_is_restored_in_any_order(shop):
    original, first, second = socket.getaddrinfo, shop.resolve_hosts(), shop.resolve_hosts()
    first.__enter__()
    second.__enter__()
    first.__exit__(None, None, None)
    assert ask(("db", 7000), "address") == "10.78.0.3"
    second.__exit__(None, None, None)
    assert socket.getaddrinfo is original
