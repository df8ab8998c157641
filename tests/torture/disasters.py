"""Takes the majority from the groups of a restored cluster, and recovers them."""

import re
import subprocess

from contents import get_json, read_groups, read_items, read_ranges
from events import Events
from harness import Cluster, eventually
from model import Model, require
from servers import PATIENCE_S, Servers


def lose_second_node(servers: Servers, cluster: Cluster, models: list[Model]) -> None:
    """Node 1 is in every majority of two voters, so the recovery must lose nothing."""
    survivor = cluster[1]
    usage = [str(servers.programs / "multiraftctl"), "unsafe", "recover", "--help"]
    if b"--keep-nodes" not in subprocess.run(usage, capture_output=True, check=False).stdout:
        return  # An older program, which does not remove lost nodes.
    lost = cluster.add(2, survivor)
    lost.bin = servers.programs
    lost.start().wait_ready(PATIENCE_S)
    cluster.give_both_a_vote()
    # Placement is still copying ranges to it: the loss meets them at every stage.
    with Events(survivor, "?prefix=") as watch:
        position = next(iter(watch)).id
    lost.kill()
    program = [servers.programs / "multiraftctl", "--endpoints", survivor.url]
    if survivor.security:
        program += ["--security-dir", survivor.security.path]
    arguments = ["--timeout", str(PATIENCE_S), "unsafe", "recover", "--lost", "2", "--yes"]
    done = subprocess.run([*program, *arguments], capture_output=True, text=True, check=False)
    require(done.returncode == 0, f"unsafe recover: {done.stderr}")
    for shard in read_groups(survivor) + read_ranges(survivor):
        require(shard.voters == (1,), f"after the recovery {shard} has other voters")
    with Events(survivor, "?prefix=", last_event_id=position) as watch:
        require(watch.status == 410, f"a watch across the recovery gets {watch.status}")
    for model in models:
        model.observe_region(read_items(survivor, model.space, prefix=model.region))
    lost.start()
    require(lost.wait_exit(PATIENCE_S) == 0, "the lost node does not leave when it returns")
    # One node cannot give the ranges and groups their voters, so health is degraded.
    health = get_json(survivor, "/v1/health")
    shortfall = re.compile("rule default|fewer voters than they should have")
    eventually(
        lambda: all(map(shortfall.search, get_json(survivor, "/v1/health")["reasons"])),
        f"health reports only missing copies after the recovery; at first: {health}",
    )
