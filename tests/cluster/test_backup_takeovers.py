"""A divided backup whose storage fails, or whose writer is replaced while a request is delayed."""

import signal
import subprocess
import threading

import pytest
from following import Location
from harness import eventually
from s3_mock import MockS3, error_response
from s3_server import BUCKET
from splitting import divide
from test_backup_faults import one_node

RANGES = 48
URL = f"s3://{BUCKET}/b"
DENIED = error_response(403, "AccessDenied")


class Front(MockS3):
    """One writer's way to the common bucket. `decide` may replace the response to an upload."""

    def __init__(self, objects, decide=lambda front, path: None):
        super().__init__()
        self.objects, self.decide, self.ranges = objects, decide, 0
        self.is_holding, self.may_go_on = threading.Event(), threading.Event()

    def respond_to(self, request):
        if request.method != "PUT":
            return super().respond_to(request)
        self.ranges += "/range-" in request.path
        return self.decide(self, request.path) or super().respond_to(request)

    def hold(self, response=None):
        if self.may_go_on.is_set():
            return None
        self.is_holding.set()
        self.may_go_on.wait(60)
        return response


def hold_after(ranges, response=None):
    return lambda front, path: (
        front.hold(response) if "/range-" in path and front.ranges > ranges else None)


def location_at(front, tmp_path, name):
    (tmp_path / name).mkdir()
    return Location(URL, tmp_path / name, environment=front.environment())


def snapshots(node):
    return node.ask("GET", "/v1/snapshots").json()["snapshots"]


@pytest.fixture
def node(new_cluster):
    node = one_node(new_cluster)
    divide(node, [f"{number:02}" for number in range(1, RANGES)])
    return node


@pytest.mark.parametrize("has_expired", [False, True])
def test_LateManifest_LeavesTheBackupOfItsSuccessor(node, tmp_path, has_expired):
    def delay(front, path):
        return front.hold(error_response(503, "SlowDown")) if path.endswith("MANIFEST") else None

    objects = {}
    with Front(objects, delay) as slow, Front(objects) as quick:
        command = location_at(slow, tmp_path, "first").command([node], "save")
        second = location_at(quick, tmp_path, "second")
        with subprocess.Popen(command, env=slow.environment(), stdout=subprocess.DEVNULL) as first:
            assert slow.is_holding.wait(60)
            for snapshot in snapshots(node) if has_expired else []:
                assert node.ask("DELETE", f"/v1/snapshots/{snapshot['id']}").status == 204
            second.run(node, "save", "--continue")
            slow.may_go_on.set()
        assert (first.returncode, quick.ranges) == (4, 0)
        second.run(node, "verify")


def test_Continue_InALocationThatIsStillFull_KeepsTheProgress(node, tmp_path):
    objects = {}
    with Front(objects, lambda front, _: DENIED if front.ranges > 20 else None) as full:
        location = location_at(full, tmp_path, "full")
        assert location.run(node, "save", "--parallel", 1, status=None).returncode != 0
        assert location.run(node, "save", "--continue", status=None).returncode != 0
    with Front(objects) as enlarged:
        location_at(enlarged, tmp_path, "enlarged").run(node, "save", "--continue")
        assert enlarged.ranges <= RANGES - 16


def test_ReplacedAgent_WhoseUploadFails_LeavesTheSnapshot(node, tmp_path):
    def hold_at_the_end(front, path):
        return front.hold() if path.endswith("/DRAFT") else None

    objects = {}
    with (Front(objects, hold_after(12, DENIED)) as slow, Front(objects, hold_at_the_end) as later,
          location_at(slow, tmp_path, "first") as one, location_at(later, tmp_path, "next") as two):
        first = one.follow([node], "--every", "1s", "--parallel", "1")
        assert slow.is_holding.wait(60)
        first.send_signal(signal.SIGSTOP)
        second = two.follow([node], "--every", "1s")
        assert later.is_holding.wait(60)
        slow.may_go_on.set()
        first.send_signal(signal.SIGCONT)
        one.wait_logged(first, "standing by")
        assert len(snapshots(node)) == 1
        later.may_go_on.set()
        two.wait_logged(second, "saved the base")


def test_RequestedBase_IsContinued(node, tmp_path):
    objects = {}
    with (Front(objects, hold_after(RANGES + 20)) as slow, Front(objects) as later,
          location_at(slow, tmp_path, "first") as one, location_at(later, tmp_path, "next") as two):
        first = one.follow([node], "--every", "1s", "--parallel", "1")
        one.wait_logged(first, "saved the base")
        subprocess.run(one.command([node], "now")[:-1], check=True)
        assert slow.is_holding.wait(60)
        first.kill()
        slow.may_go_on.set()
        second = two.follow([node], "--every", "1s")
        two.wait_logged(second, "saved the base")
        assert "continuing the base" in two.log_of(second)
        assert later.ranges <= RANGES - 16
        eventually(lambda: not snapshots(node), "the release of the snapshot")
