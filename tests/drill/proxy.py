"""The nginx of docs/operate/proxy.md in front of a secure cluster."""

import shutil
import signal
import subprocess

from deployment import Finding, wait_until
from harness import Node, launch
from nginx import BLOCK, SECURE_LINES, command, configure, with_servers
from zoned_cluster import PROXY_NAME, ZonedCluster

# Unlike the nginx of other tests, this one has a master process, because it has to reload.
MAIN_CONTEXT = "user root; worker_processes 1;"


class Proxy:
    def __init__(self, cluster: ZonedCluster) -> None:
        self.cluster = cluster
        self.directory = cluster.directory / "nginx"
        self.directory.mkdir()
        self.url = f"https://{cluster.network.own_address}:443"
        self.certificate = self.directory / "kv.crt"
        subprocess.run(
            ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256",
             "-nodes", "-subj", f"/CN={PROXY_NAME}", "-keyout", str(self.directory / "kv.key"),
             "-addext", f"subjectAltName=IP:{cluster.network.own_address}",
             "-out", str(self.certificate)],
            check=True, capture_output=True)
        self.write_configuration()
        log = cluster.directory / "nginx.log"
        self.process = launch(command(self.directory, log), log)
        pid_file = self.directory / "pid"
        wait_until(lambda: pid_file.exists() or self.process.poll(), "nginx does not start")
        self.require_running()

    def write_configuration(self, without: Node | None = None) -> None:
        shutil.copy(self.cluster.admin.ca_file, self.directory / "multiraft-ca.crt")
        nodes = [node for node in self.cluster.cluster if node is not without]
        block = with_servers(BLOCK, [f"{node.address}:{node.api_port}" for node in nodes])
        block = block.replace("http://multiraft", "https://multiraft")
        block = block.replace("location / {", SECURE_LINES + "location / {")
        configure(self.directory, block.replace("/etc/nginx", str(self.directory)), MAIN_CONTEXT)

    def reload(self, without: Node | None = None) -> None:
        """Gives nginx the current nodes and CAs."""
        self.write_configuration(without)
        self.process.send_signal(signal.SIGHUP)

    def require_running(self) -> None:
        if self.process.poll() is not None:
            raise Finding(f"nginx has exited with status {self.process.poll()}; see nginx.log")
