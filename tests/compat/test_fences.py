"""The write fences of a release stay closed, until today's binaries end them as documented."""

import re
import shlex

import pytest
from archives import start
from bucket import upload
from contents import SHARDED, read_items
from dates import NEXT_DAY, Clock
from exports import start_node
from fences import BUCKET, COMPLETE, LACKING, LOST_SPAN, MISTAKE, RECIPES, SAVED, fences_of
from history import problem_of, values_of
from packing import load_expected, releases_since_0_6, unpack
from s3_mock import MockS3

pytestmark = pytest.mark.parametrize(
    "release", releases_since_0_6(f"{RECIPES[0].name}.tar.xz"), ids=lambda path: path.name
)
FENCED = (503, "fenced")


@pytest.fixture
def clock(cluster, release, recipe):
    unpack(release / f"{recipe.name}.tar.xz", cluster.folder)
    with MockS3() as s3:
        upload(cluster.folder / BUCKET, s3)
        yield Clock(cluster.folder, NEXT_DAY, s3)


def check_keys_are_closed(node):
    assert node.ask("GET", "/v1/kv/w/1").body == b"readable"
    assert node.ask("PUT", "/v1/kv/lifted/1", b"open").status == 204
    for key in ("i", "orders/1", "orders/2"):
        assert problem_of(node.request("GET", f"/v1/kv/{key}")) == FENCED, key
    for key in ("i", "orders/1", "orders/2", "w/1"):
        assert problem_of(node.request("PUT", f"/v1/kv/{key}", b"refused")) == FENCED, key


def check_only_the_new_holder_continues(node, fence):
    path = f"/v1/fences/{fence['id']}"
    assert problem_of(node.ask("DELETE", f"{path}?holder=former")) == (409, "fence_taken_over")
    late = node.ask("POST", "/v1/fences", {"prefix": "lifted/", "holder": "finished"})
    assert problem_of(late) == (409, "fence_taken_over")
    assert node.ask("POST", path, {"holder": "new", "phase": "all"}).status == 200
    writes = {"token": fence["token"], "writes": [{"key": "w/1", "value": "of the holder"}]}
    assert node.ask("POST", f"{path}/writes", writes).status == 204
    assert node.ask("DELETE", f"{path}?holder=new").status == 204


@pytest.mark.smoke("fences-rocksdb-finish-*")
@pytest.mark.parametrize("ending", ["finish", "undo"])
@pytest.mark.parametrize("recipe", RECIPES, ids=lambda recipe: recipe.name)
def test_Fences_StayClosed_UntilTheirWorkEnds(cluster, clock, recipe, ending):
    recorded = load_expected(cluster.folder)["fences"]
    node = cluster.add(1, flags=[f"-engine={recipe.engine}"])
    start([node], NEXT_DAY)
    for old, new in zip(recorded, fences_of(node), strict=True):
        assert old.items() <= new.items()
    check_keys_are_closed(node)

    [taken_over] = (fence for fence in recorded if fence["holder"] == "new")
    check_only_the_new_holder_continues(node, taken_over)
    [note] = (fence["note"] for fence in recorded if "[rollback " in fence["note"])
    commands = dict(zip(("finish", "undo"), re.findall("`multiraftctl (.*?)`", note), strict=True))
    clock.ctl("--endpoints", node.url, *shlex.split(commands[ending]), "--yes")
    clock.ctl("--endpoints", node.url, "backup", "restore", COMPLETE, *LOST_SPAN, "--yes")
    assert not fences_of(node)
    others = {"i": "lost", "lifted/1": "open", "w/1": "of the holder"}
    orders = SAVED if ending == "finish" else MISTAKE
    assert values_of(read_items(node, SHARDED)) == others | orders


@pytest.mark.parametrize("recipe", RECIPES[:1], ids=lambda recipe: recipe.name)
def test_BackupThatLacksLostKeys_IsRestoredOnlyAsPartial(cluster, clock):
    cluster.folder.joinpath("1").rename(cluster.folder / "unused")
    node = start_node(cluster, clock)
    restore = ["--endpoints", node.url, "backup", "restore", LACKING, "--yes"]
    clock.ctl(*restore, status=4)
    clock.ctl(*restore, "--partial")
    assert values_of(read_items(node, SHARDED)) == SAVED | {"w/1": "readable"}
