"""The application for forking web servers. tests/clients/README.md lists its pages."""

import os
from collections.abc import Callable
from typing import Any

import multiraft

db = multiraft.Client()
db.get("settings")


def page(verb: str, key: str, name: str = "") -> str:
    if verb == "get":
        item = db.get(key)
        return item.text if item else ""
    if verb == "add":
        return str(db.add(key))
    try:
        db.put(key, name, if_absent=True)
    except multiraft.ConditionFailed:
        return "lost"
    return "won"


def application(environ: dict[str, Any], start_response: Callable[..., object]) -> list[bytes]:
    body = page(*environ["PATH_INFO"].split("/")[1:]).encode()
    start_response("200 OK", [("Content-Length", str(len(body))), ("Worker", str(os.getpid()))])
    return [body]
