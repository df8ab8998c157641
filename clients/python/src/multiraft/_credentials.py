"""The token and the TLS context, which follow the changes of their files."""

import base64
import hashlib
import math
import os
import re
import ssl
import stat

from ._system import log, now, reraise_if_foreign
from .errors import InvalidRequest

FilePath = str | os.PathLike[str]

CHECK_SECONDS = 1
TOKEN_FILE_BYTES_MAX = 1 << 20
# What multiraftctl trims from typed text.
SPACES = " \t\r\n\u00a0\u2009\u200b\u202f\u3000\ufeff"
TOKEN_LINE = re.compile(
    rf"""(["'])([\w.~+/=-]+)\1[{SPACES}]*(?:#.*)?|([\w.~+/=-]+)(?:[{SPACES}]+#.*)?""", re.ASCII
)


class Credentials:
    """Threads use it without a lock. A race costs at most a needless reading of the files."""

    def __init__(
        self,
        token: str | None,
        token_file: FilePath | None,
        uses_tls: bool,
        tls_files: tuple[FilePath | None, FilePath | None, FilePath | None],
    ) -> None:
        """`tls_files` are those of the CA, the certificate and the key."""
        # The application may change its working directory later.
        self._token_file = _absolute(token_file)
        self._tls_files = [_absolute(path) for path in tls_files]
        self._token_version = _versions([self._token_file])
        self._tls_version = _versions(self._tls_files)
        self._check_at = now() + CHECK_SECONDS if token_file or any(tls_files) else math.inf
        if self._token_file:
            token = _read_token(self._token_file)
        self.header_line = "" if token is None else _header_line(token)
        self.tls = _tls_context(*self._tls_files) if uses_tls else None
        self._certificate = _read_certificate(self._tls_files[1])
        self.changed_at = -math.inf  # When the token has last changed.

    def id(self) -> str:
        """Names the token, or else the certificate, as `multiraftctl token list` names a token."""
        shown = self.header_line.split()[-1].encode() if self.header_line else self._certificate
        return hashlib.sha256(shown).hexdigest()[:16] if shown else ""

    def check(self, time: float) -> None:
        if time >= self._check_at:
            self._check_at = time + CHECK_SECONDS
            self.reload()

    def have_replaced(self, tls: ssl.SSLContext | None, failure: OSError) -> bool:
        """After the failure of a connection: whether newer files may avoid it."""
        if not isinstance(failure, ssl.SSLError):
            return False
        self.reload()
        return self.tls is not tls

    def reload(self) -> None:
        """While a file is missing or invalid, the last valid contents stay in use."""
        # Each version is taken before the reading, so that a change during it is not missed.
        try:
            version = _versions([self._token_file])
            if self._token_file and version != self._token_version:
                line = _header_line(_read_token(self._token_file))
                if line != self.header_line:
                    self.header_line, self.changed_at = line, now()
                self._token_version = version
        except InvalidRequest as error:
            log.debug("the last token stays in use: %s", error)
        try:
            if (version := _versions(self._tls_files)) != self._tls_version:
                self.tls, self._tls_version = _tls_context(*self._tls_files), version
                self._certificate = _read_certificate(self._tls_files[1])
        except InvalidRequest as error:
            log.debug("the last certificates stay in use: %s", error)


def _absolute(path: FilePath | None) -> str | None:
    if not path:
        return None
    return os.fspath(path) if os.path.isabs(path) else os.path.join(os.getcwd(), path)


def _versions(paths: list[str | None]) -> list[object]:
    versions: list[object] = []
    for path in filter(None, paths):
        try:
            status = os.stat(path)
        except OSError as error:
            reraise_if_foreign(error)
            continue
        # A pipe can be read only once.
        if stat.S_ISREG(status.st_mode):
            versions.append((status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns))
    return versions


def _header_line(token: str) -> str:
    if not isinstance(token, str) or not re.fullmatch(r"[!-~]+", token.strip(SPACES)):
        raise InvalidRequest("the token must be one word of visible ASCII characters")
    return f"Authorization: Bearer {token.strip(SPACES)}\r\n"


def parse_token_file(content: bytes) -> str:
    """Returns the first token. Lines may be empty or comments, and a token may be quoted."""
    tokens = []
    for number, line in enumerate(content.splitlines(), 1):
        text = line.decode(errors="replace").strip(SPACES)
        if text and not text.startswith("#"):
            if (match := TOKEN_LINE.fullmatch(text)) is None:
                raise InvalidRequest(
                    f"the token file has no token in line {number}: a token has only letters, "
                    "digits and -._~+/=, and the file must be in UTF-8"
                )
            tokens.append(match[2] or match[3])
    if not tokens:
        raise InvalidRequest("the token file is empty: write a token into it")
    return tokens[0]


def _read_token(path: str) -> str:
    try:
        with open(path, "rb") as file:
            return parse_token_file(file.read(TOKEN_FILE_BYTES_MAX))
    except OSError as error:
        reraise_if_foreign(error)
        # The path is left out, because it may be the token itself.
        raise InvalidRequest(f"cannot read the token file: {error.strerror}") from None


def _read_certificate(path: str | None) -> bytes:
    """Returns the first certificate as DER, which the ssl module does not reveal."""
    if path is None:
        return b""
    try:
        if os.path.isfile(path):
            with open(path, "rb") as file:
                if match := re.search(rb"BEGIN CERTIFICATE-----([^-]+)", file.read()):
                    return base64.b64decode(match[1])
    except (OSError, ValueError) as error:
        reraise_if_foreign(error)
    return os.urandom(16)  # An unknown certificate must not pass for that of another client.


def _tls_context(ca: str | None, cert: str | None, key: str | None) -> ssl.SSLContext:
    if (cert is None) != (key is None):
        raise InvalidRequest("a client certificate needs both cert and key")
    try:
        context = ssl.create_default_context(cafile=ca)
    except OSError as error:
        reraise_if_foreign(error)
        raise InvalidRequest(f"cannot load the CA file {ca}: {error}") from None
    if cert is not None:
        try:
            context.load_cert_chain(cert, key)
        except OSError as error:
            reraise_if_foreign(error)
            raise InvalidRequest(f"cannot load the files in cert and key: {error}") from None
    return context
