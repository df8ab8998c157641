"""Runs the real nginx, also with the configuration of the manual."""

import contextlib
import os
import pathlib
import re
import shutil
from collections.abc import Iterable, Iterator

from harness import PORTS, ROOT, eventually, launch

# scripts/deps only unpacks nginx, because its package would start a service on port 80.
CACHE = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache")
NGINX = shutil.which("nginx") or shutil.which(CACHE / "multiraft/nginx")
MISSING = "needs nginx: run scripts/deps"

BLOCK, SECURE_LINES = re.findall(
    r"```nginx\n(.*?)```", (ROOT / "docs/operate/proxy.md").read_text(), re.S)
# Installations keep this. It sends requests to the nodes in turn, and never notices a frozen one.
BLOCK_OF_0_3_0 = """
upstream multiraft { server 10.0.0.1:9090; keepalive 16; }
server {
    listen 443 ssl;
    proxy_http_version 1.1;
    proxy_set_header Connection "";
    proxy_set_header Host $http_host;
    proxy_connect_timeout 2s;
    proxy_read_timeout 310s;
    location / {
        error_page 418 = @without_retry;
        if ($request_method ~ ^(PUT|DELETE)$) { return 418; }
        proxy_pass http://multiraft;
    }
    location @without_retry { proxy_next_upstream off; proxy_pass http://multiraft; }
}
"""


def configure(directory: pathlib.Path, contents: str, main: str = "master_process off;") -> None:
    """Writes a configuration with these contents of the http block and of the main context."""
    kinds = ("client_body", "proxy", "fastcgi", "uwsgi", "scgi")
    temporary = "".join(f"{kind}_temp_path {directory}/{kind};" for kind in kinds)
    (directory / "nginx.conf").write_text(
        f"daemon off; {main} pid {directory}/pid; events {{}}\n"
        f"http {{ access_log off; {temporary}\n{contents}\n}}")


def command(directory: pathlib.Path, log: pathlib.Path) -> list[str]:
    assert NGINX, MISSING
    return [str(NGINX), "-e", str(log), "-c", str(directory / "nginx.conf")]


@contextlib.contextmanager
def running(directory: pathlib.Path, contents: str) -> Iterator[None]:
    """Runs nginx with these contents of its http block."""
    configure(directory, contents)
    (directory / "pid").unlink(missing_ok=True)
    log = directory / "nginx.log"
    process = launch(command(directory, log), log)
    try:
        eventually(lambda: (directory / "pid").exists() or process.poll(), "nginx listens")
        assert process.poll() is None, log.read_text()
        yield
    finally:
        process.kill()
        process.wait()


def with_servers(block: str, addresses: Iterable[str]) -> str:
    servers = "".join(f"server {address};" for address in addresses)
    return re.sub(r"(server 10\.0\.0\.\d:9090;\s*)+", servers, block)


@contextlib.contextmanager
def only_way_to(addresses: Iterable[str], block: str, directory: pathlib.Path) -> Iterator[str]:
    """Runs a block without TLS, and yields its address. Clients cannot learn those of the nodes."""
    address = f"127.0.0.1:{PORTS.take()}"
    refusal = '{"status":403,"code":"forbidden","detail":"forbidden","outcome":"not_applied"}'
    block = re.sub(r"ssl_certificate.*", "", with_servers(block, addresses))
    block = block.replace("listen 443 ssl;", f"""listen {address};
        location ~ ^/v1/(cluster|nodes)$ {{
            default_type application/problem+json;
            add_header Multiraft-Served-By 1 always;
            return 403 '{refusal}';
        }}""")
    with running(directory, block):
        yield address
