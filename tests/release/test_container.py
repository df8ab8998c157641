"""The image, and the services of the Compose file in namespaces that stand for containers."""

import contextlib
import json
import subprocess

from harness import eventually
from networks import Network
from roots import CHECKOUT, run

COMPOSE = CHECKOUT / "packaging/container/compose.yaml"


def test_Image_HasNoSecrets_AndDoesNotStartWithoutThem(image):
    assert list((image.root.path / "etc/multiraft/security").iterdir()) == []
    done = subprocess.run(image.command(environment={"CLUSTER_SIZE": "1"}, hostname="multiraft-0"),
                          capture_output=True, text=True, timeout=60)
    assert done.returncode == 2 and "/etc/multiraft/security" in done.stderr


def mounts_of(service, image, folder):
    """A new named volume starts as a copy of its place in the image."""
    mounts = {}
    for volume in service["volumes"]:
        source = folder / volume["source"]
        if not source.exists():
            run("cp", "--archive", image.root.path / volume["target"][1:], source)
        mounts[volume["target"] + (":ro" if volume.get("read_only") else "")] = source
    return mounts


def test_Compose_FormsOneSecureCluster_AlsoTheSecondTime(image, tool, folder):
    services = json.loads(run(tool("docker-compose"), "-f", COMPOSE, "config", "--format=json"))
    nodes = services["services"]
    first = nodes.pop("security")
    with Network(len(nodes)) as network:
        hosts = [f"{network.address(number)} {name}" for number, name in enumerate(nodes, 1)]
        (folder / "hosts").write_text("\n".join(["127.0.0.1 localhost", *hosts, ""]))

        def inside(number, words=None):
            service = list(nodes.values())[number - 1]
            return image.command(
                words, service["environment"], hostname=service["hostname"],
                mounts=mounts_of(service, image, folder) | {"/etc/hosts:ro": folder / "hosts"},
                network=network.namespace(number))

        def healthy_nodes():
            probes = [inside(number, service["healthcheck"]["test"][1:])
                      for number, service in enumerate(nodes.values(), 1)]
            return sum(subprocess.run(probe).returncode == 0 for probe in probes)

        for verb in (["put", "colour", "blue"], ["get", "colour"]):
            run(*image.command(first["command"], mounts=mounts_of(first, image, folder)))
            with contextlib.ExitStack() as stack:
                for number in (1, 2, 3):
                    stack.callback(stack.enter_context(subprocess.Popen(inside(number))).kill)
                eventually(lambda: healthy_nodes() == len(nodes), "healthy", 120)
                run(*inside(1, ["multiraftctl", *verb]))
                assert run(*inside(3, ["multiraftctl", "get", "colour"])).strip() == "blue"
                without_token = run(*inside(2, [
                    "curl", "--silent", "--cacert", "/etc/multiraft/security/ca.crt",
                    "https://localhost:9090/v1/kv/colour"]))
                assert json.loads(without_token)["status"] == 401
            # A node that survived would serve the second round in the place of a restarted one.
            eventually(lambda: healthy_nodes() == 0, "all nodes have ended")
