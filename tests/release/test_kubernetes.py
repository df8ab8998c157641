"""The Job of the manifest: the image's command, against a real API server."""

import kubernetes
import pytest
from roots import CHECKOUT, run


@pytest.fixture
def namespace():
    with kubernetes.running() as plane:
        made = kubernetes.Namespace(plane, "db")
        made.apply((CHECKOUT / "packaging/container/kubernetes.yaml").read_text())
        yield made


def test_Job_CreatesTheSecretOnce_AndCannotReadIt(namespace, image, folder):
    def secret(name):
        return namespace.plane.call("GET", f"{namespace.path}/secrets/{name}")["data"]

    (pod,) = kubernetes.eventually(lambda: namespace.pods("job-name"), "the pod of the Job")
    account, scratch = folder / "account", folder / "scratch"
    run("install", "-d", "-m", "1777", scratch)
    job = image.command(
        [word.replace("$(NAMESPACE)", "db") for word in pod["spec"]["containers"][0]["command"]],
        namespace.plane.write_account(pod, account) | {"NODE_KEYS": "2"},
        mounts={"/run/secrets/kubernetes.io/serviceaccount:ro": account, "/tmp": scratch},
        network="host")
    mounted, keys = namespace.kubectl("get", "statefulset", "multiraft",
                                      "--output=jsonpath={..secretName}").split()

    assert "created" in run(*job)
    files = secret(mounted)
    of_admin = {"ca.key", "client-ca.key", "admin.token"}
    assert {"ca.crt", "gossip.keys"} <= set(files) and not {"tls.key", *of_admin} & set(files)
    assert set(secret(keys)) == {f"multiraft-{n}.{kind}" for n in (0, 1) for kind in ("crt", "key")}
    admin = secret(f"{mounted}-admin")
    assert of_admin <= set(admin) and admin["ca.crt"] == files["ca.crt"]
    assert "is kept" in run(*job)
    assert secret(mounted) == files
    user = f"system:serviceaccount:db:{pod['spec']['serviceAccountName']}"
    allowed = namespace.kubectl("auth", "can-i", "--list", f"--as={user}")
    assert [line.split()[-1] for line in allowed.splitlines() if "secrets" in line] == ["[create]"]
