"""The manifests on a real API server and its controllers, in a network namespace. No pod runs."""

import contextlib
import json
import secrets
import subprocess

import pytest
from harness import eventually
from networks import Network
from roots import CHECKOUT, run

MANIFESTS = CHECKOUT / "packaging/container/kubernetes.yaml"
PORT = "6443"


class Kubernetes:
    def __init__(self, tool, folder, network, stack):
        self.tool, self.folder, self.stack = tool, folder, stack
        self.namespace, self.address = network.namespace(1), network.address(1)
        self.certificate, key = folder / "tls.crt", folder / "tls.key"
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-noenc", "-subj", "/CN=test",
            "-addext", f"subjectAltName=IP:{self.address}", "-keyout", key,
            "-out", self.certificate)
        token = secrets.token_hex()
        (folder / "tokens").write_text(f"{token},admin,1,system:masters\n")
        self.config = f"--kubeconfig={folder}/config"
        self.ctl("config", "set-cluster", "test", f"--server=https://{self.address}:{PORT}",
                 f"--certificate-authority={self.certificate}")
        self.ctl("config", "set-credentials", "test", f"--token={token}")
        self.ctl("config", "set-context", "test", "--cluster=test", "--user=test", "--namespace=db")
        self.ctl("config", "use-context", "test")
        self.start("etcd", f"--data-dir={folder}/etcd")
        self.start(
            "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--secure-port={PORT}",
            f"--bind-address={self.address}", f"--advertise-address={self.address}",
            f"--tls-cert-file={self.certificate}", f"--tls-private-key-file={key}",
            f"--token-auth-file={folder}/tokens", "--authorization-mode=RBAC",
            "--service-account-issuer=test", f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}", "--service-cluster-ip-range=10.0.0.0/24")
        ready = self.command("kubectl", self.config, "get", "--raw=/readyz")
        eventually(lambda: subprocess.run(ready, capture_output=True).returncode == 0
                   or self.pause(), "an API server", 180)
        self.start("kube-controller-manager", self.config, "--leader-elect=false",
                   "--secure-port=0", "--controllers=statefulset,job,serviceaccount,disruption")

    def pause(self):
        """Waits for a second, unless the newest server ends."""
        with pytest.raises(subprocess.TimeoutExpired):
            self.newest.wait(1)

    def command(self, name, *words):
        return ["ip", "netns", "exec", self.namespace, self.tool(name), *words]

    def start(self, name, *words):
        self.newest = self.stack.enter_context(subprocess.Popen(self.command(name, *words)))
        self.stack.callback(self.newest.kill)

    def ctl(self, *words):
        return run(*self.command("kubectl", self.config, f"--cache-dir={self.folder}", *words))

    def get(self, *words):
        return json.loads(self.ctl("get", *words, "--output=json"))


@pytest.fixture(scope="module")
def kubernetes(tool, session_folder):
    folder = session_folder / "kubernetes"
    folder.mkdir()
    with Network(1) as network, contextlib.ExitStack() as stack:
        cluster = Kubernetes(tool, folder, network, stack)
        cluster.ctl("create", "namespace", "db")
        cluster.ctl("label", "namespace", "db", "pod-security.kubernetes.io/enforce=restricted",
                    "pod-security.kubernetes.io/warn=restricted")
        for _ in range(2):
            cluster.ctl("apply", "--validate=strict", "--warnings-as-errors", "-f", MANIFESTS)
        yield cluster


def test_StatefulSet_GetsAllPodsAtOnce_UnderTheNamesThatTheNodesUse(kubernetes):
    selector = kubernetes.get("service", "multiraft-nodes")["spec"]["selector"]
    selected = ["pods", "--selector", ",".join(map("=".join, selector.items()))]
    eventually(lambda: len(kubernetes.get(*selected)["items"]) == 3 or kubernetes.pause(), "pods")
    names = [f"{pod['spec']['hostname']}.{pod['spec']['subdomain']}"
             for pod in kubernetes.get(*selected)["items"]]
    assert names == [f"multiraft-{ordinal}.multiraft-nodes" for ordinal in range(3)]
    eventually(lambda: kubernetes.get("pdb", "multiraft")["status"]["desiredHealthy"] == 2
               or kubernetes.pause(), "a budget that keeps a majority")


def test_Job_CreatesTheSecretOnce_AndCannotReadIt(kubernetes, image, folder):
    (pod,) = eventually(lambda: kubernetes.get("pods", "--selector=job-name")["items"]
                        or kubernetes.pause(), "the pod of the Job")
    name = pod["spec"]["serviceAccountName"]
    account, scratch = folder / "account", folder / "scratch"
    account.mkdir()
    run("install", "-d", "-m", "1777", scratch)
    (account / "token").write_text(kubernetes.ctl("create", "token", name))
    (account / "namespace").write_text("db")
    (account / "ca.crt").write_text(kubernetes.certificate.read_text())
    job = image.command(
        [word.replace("$(NAMESPACE)", "db") for word in pod["spec"]["containers"][0]["command"]],
        {"KUBERNETES_SERVICE_HOST": kubernetes.address, "KUBERNETES_SERVICE_PORT": PORT},
        mounts={"/run/secrets/kubernetes.io/serviceaccount:ro": account, "/tmp": scratch},
        network=kubernetes.namespace)
    (volume,) = kubernetes.get("statefulset", "multiraft")["spec"]["template"]["spec"]["volumes"]

    assert "created" in run(*job)
    files = kubernetes.get("secret", volume["secret"]["secretName"])["data"]
    of_admin = {"ca.key", "client-ca.key", "admin.token"}
    assert {"ca.crt", "tls.key", "gossip.keys"} <= set(files) and not of_admin & set(files)
    admin = kubernetes.get("secret", volume["secret"]["secretName"] + "-admin")["data"]
    assert of_admin <= set(admin) and admin["ca.crt"] == files["ca.crt"]
    assert "is kept" in run(*job)
    assert kubernetes.get("secret", volume["secret"]["secretName"])["data"] == files
    allowed = kubernetes.ctl("auth", "can-i", "--list", f"--as=system:serviceaccount:db:{name}")
    assert [line.split()[-1] for line in allowed.splitlines() if "secrets" in line] == ["[create]"]
