"""The users of the applications, and the files that an operator hands to them."""

import json
import pathlib

from applications import Application
from deployment import wait_until
from proxy import Proxy
from zoned_cluster import STORE_PORT, ZonedCluster


class ClientFiles:
    def __init__(self, cluster: ZonedCluster, proxy: Proxy) -> None:
        self.cluster = cluster
        self.proxy = proxy
        self.directory = cluster.directory / "clients"
        self.directory.mkdir()
        self.token_ids: dict[str, str] = {}
        self.certificate_users: list[str] = []
        self.publish()

    def replace(self, name: str, text: str) -> pathlib.Path:
        (self.directory / "new").write_text(text)
        return (self.directory / "new").replace(self.directory / name)

    def publish(self) -> None:
        """Gives the clients and the proxy the current nodes and CAs."""
        urls = [f"https://{node.address}:{STORE_PORT}" for node in self.cluster.cluster]
        self.replace("store-endpoints", ",".join(urls))
        self.replace("ca.crt", self.cluster.admin.ca_file.read_text())
        self.proxy.reload()

    def admit(self, application: Application) -> dict[str, str]:
        """Creates the application's user, and returns the variables that it connects with."""
        if not application.grants:
            return {
                "DRILL_STORE_ENDPOINTS_FILE": str(self.directory / "store-endpoints"),
                "ETCDCTL_CACERT": str(self.directory / "ca.crt"),
                "ETCDCTL_CERT": str(self.cluster.tenant / "client.crt"),
                "ETCDCTL_KEY": str(self.cluster.tenant / "client.key"),
            }
        return self.admit_user(application.name, application.grants, application.is_direct)

    def admit_user(self, name: str, grants: str, is_direct: bool = False) -> dict[str, str]:
        self.cluster.run("user", "set", name, grants)
        self.wait_on_all_nodes(f"/v1/auth/users/{name}", {})
        if is_direct:
            self.certificate_users.append(name)
            self.issue_certificate(name)
            return {
                "MULTIRAFTCTL_ENDPOINTS": ",".join(node.url for node in self.cluster.running),
                "MULTIRAFTCTL_CACERT": str(self.directory / "ca.crt"),
                "MULTIRAFTCTL_CERT": str(self.directory / f"{name}.crt"),
                "MULTIRAFTCTL_KEY": str(self.directory / f"{name}.key"),
            }
        return {
            "MULTIRAFTCTL_ENDPOINTS": self.proxy.url,
            "MULTIRAFTCTL_CACERT": str(self.proxy.certificate),
            "MULTIRAFTCTL_TOKEN_FILE": str(self.issue_token(name)),
        }

    def issue_certificate(self, user: str) -> None:
        issued = self.directory / "issued"
        self.cluster.admin.run("cert", "--user", user, "--out", str(issued))
        for file in list(issued.iterdir()):
            file.replace(self.directory / file.name)

    def issue_token(self, user: str) -> pathlib.Path:
        created = json.loads(self.cluster.run("--output", "json", "token", "create", user))
        self.token_ids[user] = created["id"]
        self.wait_on_all_nodes("/v1/auth/whoami", {"Authorization": f"Bearer {created['token']}"})
        return self.replace(f"{user}.token", created["token"])

    def wait_on_all_nodes(self, path: str, headers: dict[str, str]) -> None:
        """A change of a user takes up to two seconds to reach all nodes."""
        for node in self.cluster.running:
            wait_until(lambda: node.request("GET", path, headers=headers).status == 200,
                       f"node {node.id} does not learn a new user or token")
