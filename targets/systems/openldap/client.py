#!/usr/bin/python3
"""A client of one provider: client.py IP [setup|formed]

A register is an entry, whose description is its value. Each element of a set is an entry, whose description is the key.
"""
import os
import sys
from typing import Any

import ldap3  # type: ignore[import-not-found, import-untyped, unused-ignore]
import ordeal
from ldap3.core import exceptions  # type: ignore[import-not-found, import-untyped, unused-ignore]

ROOT = "cn=ordeal"
connection: Any = None


def connect() -> Any:
    global connection
    if connection is None:
        try:
            server = ldap3.Server(sys.argv[1], 3890, get_info=ldap3.NONE, connect_timeout=1)
            connection = ldap3.Connection(server, f"cn=admin,{ROOT}", "ordeal", auto_bind=True, raise_exceptions=True)
        except exceptions.LDAPException as error:
            raise ordeal.NoEffect(error) from error
    return connection


def register(ldap: Any, f: str, name: str, value: Any) -> int | None:
    try:
        if f == "read":
            ldap.search(name, "(objectClass=*)", ldap3.BASE, attributes=["description"])
            return int(ldap.response[0]["attributes"]["description"][0])
        if f == "delete":
            ldap.delete(name)
        else:
            ldap.modify(name, {"description": [(ldap3.MODIFY_REPLACE, [str(value)])]})
    except exceptions.LDAPNoSuchObjectResult:
        if f == "delete":
            raise
        if f == "write":
            ldap.add(name, "item", {"description": str(value)})
    return None


def elements(ldap: Any, f: str, key: int, value: Any) -> list[int] | None:
    if f == "read":
        ldap.search(ROOT, f"(description={key})", attributes=["cn"])
        return [int(entry["attributes"]["cn"][0].split("-")[1]) for entry in ldap.response]
    if f == "add":
        ldap.add(f"cn={key}-{value},{ROOT}", "item", {"description": str(key)})
    else:
        ldap.delete(f"cn={key}-{value},{ROOT}")
    return None


def perform(f: str, key: int, value: Any) -> Any:
    global connection
    ldap = connect()
    try:
        if os.environ["ORDEAL_WORKLOAD"] == "register":
            return register(ldap, f, f"cn={key},{ROOT}", value)
        return elements(ldap, f, key, value)
    except (exceptions.LDAPNoSuchObjectResult, exceptions.LDAPEntryAlreadyExistsResult) as error:
        raise ordeal.NoEffect(error.description) from error
    except (exceptions.LDAPException, OSError):
        connection = None
        raise


if sys.argv[2:] == ["setup"]:
    connect().add(ROOT, "item")
elif sys.argv[2:] == ["formed"]:
    connect().search(ROOT, "(objectClass=*)", ldap3.BASE)
else:
    ordeal.serve_client(perform, unknown=(exceptions.LDAPException, OSError))
