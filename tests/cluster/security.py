"""Security directories for tests, and connections that use them."""

import http.client
import pathlib
import ssl
import subprocess


class Directory:
    """Made by `multiraftctl security init`. It follows changes of its files."""

    def __init__(self, path: pathlib.Path, programs: pathlib.Path) -> None:
        self.path = path
        self.programs = programs
        self.ca_file = path / "ca.crt"
        self.contexts: dict[tuple[bytes, str | None], ssl.SSLContext] = {}
        self.run("init")

    def run(self, verb: str, *options: str) -> None:
        command = [str(self.programs / "multiraftctl"), "security", verb, str(self.path), *options]
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)

    @property
    def token(self) -> str:
        """That of the admin."""
        return (self.path / "admin.token").read_text().split()[0]

    def client_certificate(self, user: str) -> tuple[pathlib.Path, pathlib.Path]:
        """The certificate and its key."""
        folder = self.path.with_name(self.path.name + "-users")
        if not (folder / f"{user}.crt").exists():
            self.run("cert", "--user", user, "--out", str(folder))
        return folder / f"{user}.crt", folder / f"{user}.key"

    def context(self, user: str | None = None) -> ssl.SSLContext:
        """Trusts the nodes, and shows the certificate of `user`, if there is one."""
        authorities = self.ca_file.read_bytes()
        if (authorities, user) not in self.contexts:
            context = ssl.create_default_context(cadata=authorities.decode())
            context.verify_flags |= ssl.VERIFY_X509_STRICT
            if user:
                context.load_cert_chain(*self.client_certificate(user))
            self.contexts[authorities, user] = context
        return self.contexts[authorities, user]

    def connection(
        self, host: str, port: int, timeout: float, user: str | None = None
    ) -> http.client.HTTPConnection:
        """As the admin, or with the certificate of `user` and without a token."""
        return Connection(host, port, timeout, self.context(user), None if user else self)


class Connection(http.client.HTTPSConnection):
    """Adds the admin's token unless a request has Authorization; None as its value omits it."""

    def __init__(
        self, host: str, port: int, timeout: float, tls: ssl.SSLContext, admin: Directory | None
    ) -> None:
        super().__init__(host, port, timeout=timeout, context=tls)
        self.admin = admin

    def request(  # type: ignore[override]
        self,
        method: str,
        url: str,
        body: bytes | None = None,
        headers: dict[str, str | None] | None = None,
    ) -> None:
        token = f"Bearer {self.admin.token}" if self.admin else None
        fields = {"Authorization": token, **(headers or {})}
        given = {name: value for name, value in fields.items() if value is not None}
        super().request(method, url, body, given)
