"""A conditional change is checked or refused while some nodes run the previous release."""

from typing import Any

from contents import get_json
from harness import eventually
from old_release import OLD, needs_old_release

USER = "/v1/auth/users/ann"
ADMIN = {"grants": [{"role": "admin"}]}

pytestmark = needs_old_release


def test_StaleChange_IsAppliedByNeitherRelease(cluster: Any) -> None:
    cluster.add(1).bin = OLD
    cluster.add(2, cluster[1])
    old, new = cluster.start_added()
    read = {"If-Match": new.ask("PUT", USER, ADMIN, {"If-None-Match": "*"}).headers["ETag"]}
    eventually(lambda: old.ask("GET", USER).status == 200, "the old node has applied the change")
    assert old.ask("PUT", USER, {"grants": []}).status == 200
    assert new.ask("PUT", USER, ADMIN, read).status == 412
    assert old.ask("PUT", USER, ADMIN, read).status in (400, 412)
    assert get_json(old, USER)["grants"] == []
