"""Checks the arguments of a client, and completes them from the environment of multiraftctl."""

import os
import re
import ssl
from collections.abc import Iterable
from typing import NamedTuple

from .errors import InvalidRequest

FilePath = str | os.PathLike[str]

TIMEOUT_SECONDS_MAX = 86_400


class Address(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def parse_address(text: str, default_host: str = "localhost") -> Address | None:
    match = re.fullmatch(
        r"(?:(https?)://)?([\w.-]*|\[[0-9A-Fa-f:.]+\])(?::(\d{1,5}))?/?", text, re.ASCII
    )
    if match is None:
        return None
    host = match[2].strip("[]")
    port = int(match[3] or {"http": 80, "https": 443}.get(match[1], 0))
    if not 0 < port < 65536:
        return None
    return Address(default_host if host in ("", "0.0.0.0", "::") else host, port)


class Settings:
    """The environment counts only without endpoints, so that its token stays with its cluster."""

    def __init__(
        self,
        endpoints: str | Iterable[str] | None,
        token: str | None,
        ca: FilePath | None,
        cert: FilePath | None,
        key: FilePath | None,
        timeout: float | None,
    ) -> None:
        self.group: int | None = None
        if endpoints is None:
            endpoints = _variable("ENDPOINTS") or "localhost:9090"
            ca = ca or _variable("CACERT") or _security_file("ca.crt")
            if token is None and cert is None:
                cert, key = _variable("CERT"), _variable("KEY")
                token = _environment_token(has_certificate=cert is not None)
            if timeout is None:
                timeout = _number("TIMEOUT", {"": 1, "s": 1, "m": 60, "h": 3600})
            self.group = _number("GROUP", {"": 1})

        self.timeout = 30 if timeout is None else timeout
        if not isinstance(self.timeout, int | float) or not 0 < self.timeout <= TIMEOUT_SECONDS_MAX:
            raise InvalidRequest(f"timeout must be above 0 and at most {TIMEOUT_SECONDS_MAX} s")

        self.credentials: dict[str, str] = {}
        if token is not None:
            if not isinstance(token, str) or not re.fullmatch(r"[!-~]+", token.strip()):
                raise InvalidRequest("the token must be one word of visible ASCII characters")
            self.credentials["Authorization"] = "Bearer " + token.strip()

        listed = endpoints.split(",") if isinstance(endpoints, str) else endpoints
        texts = [str(text).strip() for text in listed]
        self.addresses = _addresses(texts)
        self.tls: ssl.SSLContext | None = None
        if token or ca or cert or key or any(text.startswith("https://") for text in texts):
            if any(text.startswith("http://") for text in texts):
                raise InvalidRequest(
                    "an http:// endpoint cannot be combined with a token, a CA, a certificate or "
                    "https://, which all select TLS"
                )
            self.tls = _tls_context(ca, cert, key)


def _addresses(texts: list[str]) -> list[Address]:
    addresses = []
    for position, text in enumerate(texts, 1):
        address = parse_address(text)
        if address is None:
            # The text is not quoted, because it might be a URL with credentials.
            raise InvalidRequest(f"endpoint {position} must be HOST:PORT or https://HOST[:PORT]")
        addresses.append(address)
    if not addresses:
        raise InvalidRequest("give at least one endpoint, such as localhost:9090")
    return addresses


def _variable(name: str) -> str | None:
    return os.environ.get("MULTIRAFTCTL_" + name) or None


def _number(name: str, units: dict[str, int]) -> int | None:
    text = _variable(name)
    if text is None:
        return None
    match = re.fullmatch(r"(\d+)(\w?)", text)
    if match is None or match[2] not in units:
        raise InvalidRequest(f"MULTIRAFTCTL_{name} must be a whole number, not {text!r}")
    return int(match[1]) * units[match[2]]


def _security_file(name: str) -> str | None:
    directory = _variable("SECURITY_DIR")
    return directory and os.path.join(directory, name)


def _environment_token(has_certificate: bool) -> str | None:
    token, path = _variable("TOKEN"), _variable("TOKEN_FILE")
    if not (token or path or has_certificate):
        path = _security_file("admin.token")
    if path is None:
        return token
    try:
        with open(path, encoding="utf-8-sig", errors="replace") as file:
            return next((line for line in file if line.strip()), "")
    except OSError as error:
        # The path is left out, because it may be the token itself.
        raise InvalidRequest(f"cannot read the token file: {error.strerror}") from None


def _tls_context(
    ca: FilePath | None, cert: FilePath | None, key: FilePath | None
) -> ssl.SSLContext:
    if (cert is None) != (key is None):
        raise InvalidRequest("a client certificate needs both cert and key")
    try:
        context = ssl.create_default_context(cafile=ca)
    except OSError as error:
        raise InvalidRequest(f"cannot load the CA file {ca}: {error}") from None
    if cert is not None:
        try:
            context.load_cert_chain(cert, key)
        except OSError as error:
            raise InvalidRequest(f"cannot load the files in cert and key: {error}") from None
    return context
