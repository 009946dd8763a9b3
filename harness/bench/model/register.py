#!/usr/bin/env -S python3 -B
"""A register with compare-and-set, as a user would write it."""
from typing import Any

import ordeal


def step(state: Any, f: str, value: Any) -> tuple[Any, Any] | list[Any]:
    if f == "read":
        return state, state
    if f == "write":
        return value, ordeal.ANY
    return (value[1], ordeal.ANY) if state == value[0] else []


ordeal.serve_model(step, reads=["read"], overwrites=["write"])
