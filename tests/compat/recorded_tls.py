"""TLS clients for security directories whose certificates are valid only at a shifted date."""

import contextlib
import http.client
import pathlib
import ssl

import http_client
from contents import Json
from harness import Node
from security import Connection, Directory
from users import bearer

# X509_V_FLAG_NO_CHECK_TIME. The nodes still check all dates, against their shifted clocks.
NO_CHECK_TIME = 0x200000


def tls_context(ca_file: pathlib.Path, client: pathlib.Path | None = None) -> ssl.SSLContext:
    """`client` is the path of a certificate and its key, without .crt and .key."""
    context = ssl.create_default_context(cafile=ca_file)
    context.verify_flags |= ssl.VERIFY_X509_STRICT | NO_CHECK_TIME
    if client:
        context.load_cert_chain(f"{client}.crt", f"{client}.key")
    return context


def whoami(node: Node, certificate: pathlib.Path | None = None, token: str | None = None) -> Json:
    """The identity that the node authenticates. It is empty if the node rejects the credentials."""
    assert node.security
    tls = tls_context(node.security.ca_file, certificate)
    connection = http.client.HTTPSConnection(node.address, node.api_port, timeout=30, context=tls)
    with contextlib.closing(connection):
        try:
            headers = bearer(token) if token else {}
            response = http_client.exchange(connection, "GET", "/v1/auth/whoami", None, headers)
        except OSError:  # The TLS handshake has failed.
            return {}
    return dict(response.json()) if response.status == 200 else {}


def user_of(
    node: Node, certificate: pathlib.Path | None = None, token: str | None = None
) -> str | None:
    return whoami(node, certificate, token).get("user")


class RecordedDirectory(Directory):
    """An existing security directory. Requests use its admin token, or else `admin_certificate`."""

    def __init__(self, path: pathlib.Path, admin_certificate: pathlib.Path | None = None) -> None:
        self.path = path
        self.ca_file = path / "ca.crt"
        self.has_token = (path / "admin.token").exists()
        self.tls = tls_context(self.ca_file, None if self.has_token else admin_certificate)

    def connection(
        self, host: str, port: int, timeout: float, user: str | None = None
    ) -> http.client.HTTPConnection:
        return Connection(host, port, timeout, self.tls, self if self.has_token else None)
