"""The members of a group compare hashes of their states in the background."""

import os
import pathlib
import re
import signal

import pytest
from harness import STEADY, eventually
from load import Load

FLAGS = [*STEADY, "-compare_every_s=1"]
EQUAL = "multiraft_states_equal_total"
DIFFERENT = "multiraft_states_different_total"
# Larger mappings are the shadow memory of sanitizers.
MAPPING_BYTES_MAX = 128 << 20


def damage_memory(node, value, then=signal.SIGCONT):
    """Overwrites the first byte of every copy of `value` in the process with a question mark."""
    process = pathlib.Path(f"/proc/{node.process.pid}")
    node.signal(signal.SIGSTOP)
    os.waitpid(node.process.pid, os.WUNTRACED)
    try:
        with open(process / "mem", "r+b", buffering=0) as memory:
            for bounds in re.findall(r"^(\w+)-(\w+) rw-p", (process / "maps").read_text(), re.M):
                start, end = (int(bound, 16) for bound in bounds)
                if end - start > MAPPING_BYTES_MAX:
                    continue
                for copy in re.finditer(value, os.pread(memory.fileno(), end - start, start)):
                    os.pwrite(memory.fileno(), b"?", start + copy.start())
    except PermissionError:
        pytest.skip("no access to the memory of a child process")
    finally:
        node.signal(then)


def test_States_ComparedUnderLoad_AreEqual(new_cluster):
    cluster = new_cluster(flags=FLAGS).start(3)
    with Load(cluster, clients=2) as load:
        load.wait_progress()
        # Two rounds for group 1 and the range.
        goals = {node: node.metric(EQUAL) + 4 for node in cluster}
        eventually(lambda: all(n.metric(EQUAL) >= goals[n] for n in cluster), "comparisons")
    load.raise_errors()
    assert [node.metric(DIFFERENT) for node in cluster] == [0, 0, 0]
