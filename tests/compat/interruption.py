"""Kills multiraftctl at a chosen request, so that it leaves its work unfinished."""

import subprocess

from dates import Clock
from harness import BIN, Node, eventually
from holding_proxy import HoldingProxy


def interrupt(clock: Clock, node: Node, marker: bytes, *arguments: object) -> str:
    """The first request that contains `marker` does not reach the node, nor does any later one.

    Returns the endpoint that the command has used.
    """
    proxy = HoldingProxy(node.api_port, marker, freezes=True)
    with proxy:
        command = [f"{BIN}/multiraftctl", f"--endpoints={proxy.address}", "--timeout=60"]
        with subprocess.Popen([*command, *map(str, arguments)], env=clock.command_env) as client:
            try:
                eventually(
                    lambda: proxy.is_holding.is_set() or client.poll() is not None,
                    f"multiraftctl sends {marker!r}",
                )
            finally:
                client.kill()
        assert proxy.is_holding.is_set(), f"multiraftctl has exited without sending {marker!r}"
    return str(proxy.address)
