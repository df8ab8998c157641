"""TLS clients for security directories whose certificates are valid only at a shifted date."""

import http.client
import pathlib
import ssl

from security import Connection, Directory

# X509_V_FLAG_NO_CHECK_TIME. The nodes still check all dates, against their shifted clocks.
NO_CHECK_TIME = 0x200000


def tls_context(ca_file: pathlib.Path, client: pathlib.Path | None = None) -> ssl.SSLContext:
    """`client` is the path of a certificate and its key, without .crt and .key."""
    context = ssl.create_default_context(cafile=ca_file)
    context.verify_flags |= ssl.VERIFY_X509_STRICT | NO_CHECK_TIME
    if client:
        context.load_cert_chain(f"{client}.crt", f"{client}.key")
    return context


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
