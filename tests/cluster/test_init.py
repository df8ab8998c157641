"""An empty state directory may be a disk that is not mounted, so it creates a cluster or replaces a
lost disk only after `multiraft -init`."""

import socket

import pytest

from harness import run_to_exit


def init(node):
    return run_to_exit(["-init", f"-state_dir={node.state_dir}"])


def first_node(new_cluster):
    """Its cluster could span machines."""
    node = new_cluster(security="strict").add(1)
    node.flags.append(f"-advertise_raft={socket.gethostname()}:{node.raft_port}")
    node.state_dir.mkdir()  # The harness then adds no -bootstrap.
    (node.state_dir / "reserve").touch()
    return node


def unmount(node):
    """Returns the disk."""
    node.kill()
    node.initializes = False
    disk = node.state_dir.rename(f"{node.state_dir}.unmounted")
    node.state_dir.mkdir()
    return disk


@pytest.mark.smoke
def test_FirstNode_WithoutItsDisk_CreatesNoSecondCluster(new_cluster):
    node = first_node(new_cluster)
    assert init(node)[0] == 0
    node.start().wait_ready().write(1, "k", "v")
    disk = unmount(node)
    for flags in ([], [f"-restore={disk}"]):
        assert node.start(flags).wait_exit() == 3
    assert node.log_path.read_text().count("first run multiraft -init") == 2
    node.state_dir.rmdir()  # It is still empty.
    disk.rename(node.state_dir)
    assert node.start().wait_ready().read(1, "k").text() == "v\n"


def test_Init_CannotBeLeftInAUnitOrAConfiguration(new_cluster, tmp_path):
    node = first_node(new_cluster)
    assert node.start(["-init"]).wait_exit() == 0
    node.start().wait_ready().kill()
    status, said = init(node)
    assert status == 3 and "has the state of a node" in said

    (tmp_path / "conf").write_text("init = true\n")
    disk = unmount(node)
    assert node.start([f"-config={tmp_path}/conf"]).wait_exit() == 2
    node.env["MULTIRAFT_INIT"] = "true"
    assert node.start().wait_exit() == 3
    assert not (disk / "init").exists()


def test_CheckConfig_NamesTheMissingInit_WithoutFailing(new_cluster):
    node = first_node(new_cluster)
    check = [*node.command()[1:], "-check_config"]
    status, said = run_to_exit(check)
    assert status == 0 and "would not start yet" in said and "multiraft -init" in said, said
    assert init(node)[0] == 0
    status, said = run_to_exit(check)
    assert status == 0 and "the configuration is valid\n" in said, said


def test_Bootstrap_NeedsNoInit(new_cluster):
    node = first_node(new_cluster)
    assert node.start().wait_exit() == 3
    node.start(["-bootstrap"]).wait_ready()


def test_ReplaceLostDisk_ActsOnlyOnAnInitializedDirectory(new_cluster):
    cluster = new_cluster().start(3)
    cluster.wait_registry(3)
    cluster.wait_voters(1, [1, 2, 3])
    cluster[1].write(1, "k", "v")
    three = cluster[3]
    unmount(three)
    three.flags.append("-replace_lost_disk")
    assert three.start().wait_exit() == 3
    assert "cannot act on -replace_lost_disk" in three.tail()
    assert init(three)[0] == 0
    (three.state_dir / "reserve").touch()
    assert three.start().wait_ready().read(1, "k").text() == "v\n"

    # The flag stays in the unit, and the new disk is not mounted at the next boot.
    three.kill()
    disk = three.state_dir.rename(f"{three.state_dir}.new")
    assert three.start().wait_exit() == 3
    three.state_dir = disk
    assert three.start().wait_ready().read(1, "k").text() == "v\n"
