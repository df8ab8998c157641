"""Checks the arguments of a client, and completes them from the environment of multiraftctl."""

import os
import re
from collections.abc import Iterable
from fractions import Fraction
from typing import NamedTuple

from ._credentials import SPACES, Credentials, FilePath
from .errors import InvalidRequest

TIMEOUT_SECONDS_MAX = 86_400
UNIT_SECONDS = {
    "ns": "1e-9", "us": "1e-6", "ms": "1e-3", "s": "1", "m": "60", "h": "3600", "d": "86400",
}
DURATION_PART = r"([0-9]{1,20}(?:\.[0-9]{0,20})?|\.[0-9]{1,20})(ns|us|ms|s|m|h|d)"


class HostPort(NamedTuple):
    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


def parse_endpoint(text: str, default_host: str = "localhost") -> HostPort | None:
    match = re.fullmatch(
        r"(?:(https?)://)?([\w.-]*|\[[0-9A-Fa-f:.]+\])(?::(\d{1,5}))?/?", text, re.ASCII
    )
    if match is None:
        return None
    host = match[2].strip("[]")
    port = int(match[3] or {"http": 80, "https": 443}.get(match[1], 0))
    if not 0 < port < 65536:
        return None
    return HostPort(default_host if host in ("", "0.0.0.0", "::") else host, port)


def is_cluster_id(text: object) -> bool:
    return isinstance(text, str) and re.fullmatch("[!-~]+", text) is not None


def parse_seconds(text: str) -> int | None:
    """Accepts a number, or a duration such as 1m30s or 1.5h, if it is whole seconds."""
    if re.fullmatch("[0-9]{1,20}", text):
        return int(text)
    if not re.fullmatch(rf"\+?(?:{DURATION_PART})+", text):
        return None
    parts = re.findall(DURATION_PART, text)
    seconds = sum(Fraction(number) * Fraction(UNIT_SECONDS[unit]) for number, unit in parts)
    return int(seconds) if seconds == int(seconds) else None


class Settings:
    """The environment counts only without endpoints, so that its token stays with its cluster."""

    def __init__(
        self,
        endpoints: str | Iterable[str] | None,
        *,
        cluster: str | None,
        discovery: bool,
        token: str | None,
        token_file: FilePath | None,
        ca: FilePath | None,
        cert: FilePath | None,
        key: FilePath | None,
        timeout: float | None,
    ) -> None:
        if token is not None and token_file is not None:
            raise InvalidRequest("give either token or token_file")
        self.group: int | None = None
        if endpoints is None:
            endpoints = _entries(_variable("ENDPOINTS") or "") or ["localhost:9090"]
            if cluster is None:
                cluster = (_variable("CLUSTER_ID") or "").strip(SPACES) or None
            ca = ca or _variable("CACERT") or _security_file("ca.crt")
            if token is None and token_file is None and cert is None:
                token, token_file, cert, key = _environment_credentials()
            timeout = _environment_timeout() if timeout is None else timeout
            self.group = _environment_group()

        self.timeout = 30 if timeout is None else timeout
        if not isinstance(self.timeout, int | float) or not 0 < self.timeout <= TIMEOUT_SECONDS_MAX:
            raise InvalidRequest(f"timeout must be above 0 and at most {TIMEOUT_SECONDS_MAX} s")

        if cluster is not None and not is_cluster_id(cluster):
            raise InvalidRequest("cluster must be a string with the id that /v1/cluster reports")
        self.cluster = cluster
        if not isinstance(discovery, bool):
            raise InvalidRequest("discovery must be True or False")
        self.discovery = discovery

        texts = _entries(endpoints)
        self.endpoints = _endpoints(texts)
        has_credentials = any([token, token_file, ca, cert, key])
        uses_tls = has_credentials or any(text.startswith("https://") for text in texts)
        if uses_tls and any(text.startswith("http://") for text in texts):
            raise InvalidRequest(
                "an http:// endpoint cannot be combined with a token, a CA, a certificate or "
                "https://, which all select TLS"
            )
        self.credentials = Credentials(token, token_file, uses_tls, (ca, cert, key))


def _entries(endpoints: str | Iterable[str]) -> list[str]:
    listed = endpoints.split(",") if isinstance(endpoints, str) else endpoints
    return [text for entry in listed if (text := str(entry).strip(SPACES))]


def _endpoints(texts: list[str]) -> list[HostPort]:
    endpoints = []
    for position, text in enumerate(texts, 1):
        endpoint = parse_endpoint(text)
        if endpoint is None:
            # The text is not quoted, because it might be a URL with credentials.
            raise InvalidRequest(f"endpoint {position} must be HOST:PORT or https://HOST[:PORT]")
        endpoints.append(endpoint)
    if not endpoints:
        raise InvalidRequest("give at least one endpoint, such as localhost:9090")
    return endpoints


def _variable(name: str) -> str | None:
    return os.environ.get("MULTIRAFTCTL_" + name) or None


def _environment_timeout() -> int | None:
    text = _variable("TIMEOUT")
    seconds = None if text is None else parse_seconds(text)
    if text is not None and not 0 < (seconds or 0) <= TIMEOUT_SECONDS_MAX:
        raise InvalidRequest(
            f"MULTIRAFTCTL_TIMEOUT must be from 1 to {TIMEOUT_SECONDS_MAX} whole seconds, such as "
            f"90 or 1m30s, not {text!r}"
        )
    return seconds


def _environment_group() -> int | None:
    text = _variable("GROUP")
    if text is not None and not (re.fullmatch("[0-9]{1,20}", text) and int(text) < 2**64):
        raise InvalidRequest(f"MULTIRAFTCTL_GROUP must be the number of a group, not {text!r}")
    return None if text is None else int(text)


def _security_file(name: str) -> str | None:
    directory = _variable("SECURITY_DIR")
    return directory and os.path.join(directory, name)


def _environment_credentials() -> tuple[str | None, str | None, str | None, str | None]:
    """Returns the token, its file, the certificate and its key. The file wins over the token."""
    token = (_variable("TOKEN") or "").strip(SPACES) or None
    token_file, cert, key = _variable("TOKEN_FILE"), _variable("CERT"), _variable("KEY")
    if token or token_file or cert or key:
        return token, token_file, cert, key
    # The security directory of a node has only the hash of the admin's token.
    if os.path.exists(_security_file("admin.token.sha256") or ""):
        return None, None, _security_file("tls.crt"), _security_file("tls.key")
    return None, _security_file("admin.token"), None, None
