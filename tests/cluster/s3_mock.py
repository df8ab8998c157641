"""An S3 server in this process that verifies signatures strictly, and whose responses a test can
replace with faults.

    with MockS3() as s3:
        s3.faults += [error(503, "SlowDown"), lose_response]   # for the next two requests
"""

import base64
import dataclasses
import hashlib
import http.server
import re
import socket
import ssl
import threading
import time
import urllib.parse
from collections.abc import Callable
from xml.etree import ElementTree
from xml.sax.saxutils import escape

from s3_server import ACCESS_KEY, BUCKET, REGION, SECRET_KEY, authorization, client_environment


@dataclasses.dataclass
class Request:
    method: str
    path: str
    query: dict[str, str]
    headers: dict[str, str]
    body: bytes
    connection: int


@dataclasses.dataclass
class Response:
    status: int
    body: bytes = b""
    headers: dict[str, str] = dataclasses.field(default_factory=dict)
    # The connection is closed after this many bytes of the body. With -1, nothing is sent.
    cut_after: int | None = None
    # Instead of being closed, the connection stays silent.
    freezes: bool = False


# Gets the request, and a function that serves it normally.
Fault = Callable[[Request, Callable[[], Response]], Response]


def error_response(status: int, code: str, message: str = "", more: str = "") -> Response:
    return Response(status, ('<?xml version="1.0" encoding="UTF-8"?>\n'
                             f"<Error><Code>{code}</Code><Message>{escape(message)}</Message>"
                             f"{more}</Error>").encode())


def respond(response: Response) -> Fault:
    return lambda request, serve: response


def error(status: int, code: str, message: str = "") -> Fault:
    return respond(error_response(status, code, message))


def cut(after: int, freezes: bool = False) -> Fault:
    return lambda request, serve: dataclasses.replace(serve(), cut_after=after, freezes=freezes)


def no_fault(request: Request, serve: Callable[[], Response]) -> Response:
    return serve()


lose_response = cut(-1)


def listing(entries: str = "", token: str | None = None) -> Response:
    end = "<IsTruncated>false</IsTruncated>" if token is None else (
        f"<IsTruncated>true</IsTruncated><NextContinuationToken>{token}</NextContinuationToken>")
    return Response(200, ('<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">'
                          f"{end}{entries}</ListBucketResult>").encode())


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "MockS3"

    def log_message(self, format: str, *arguments: object) -> None:
        pass

    def read_body(self, size: int) -> bytes:
        rate = self.server.upload_bytes_per_second
        if not rate:
            return self.rfile.read(size)
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 << 10)
        pieces = []
        for offset in range(0, size, 16 << 10):
            pieces.append(self.rfile.read(min(16 << 10, size - offset)))
            time.sleep(len(pieces[-1]) / rate)
        return b"".join(pieces)

    def serve(self) -> None:
        path, _, query = self.path.partition("?")
        headers = {name.lower(): ",".join(self.headers.get_all(name, [])) for name in self.headers}
        request = Request(
            self.command, urllib.parse.unquote(path),
            dict(urllib.parse.parse_qsl(query, keep_blank_values=True)), headers,
            self.read_body(int(headers.get("content-length", 0))), self.client_address[1])
        response = self.server.respond_to(request)
        if response.cut_after != -1:
            self.send_response_only(response.status)
            for name, value in {"Content-Length": len(response.body), **response.headers}.items():
                self.send_header(name, str(value))
            self.end_headers()
            self.wfile.write(response.body[:response.cut_after])
        if response.freezes:
            self.server.closing.wait()
        self.close_connection = response.cut_after is not None

    do_GET = do_PUT = do_POST = do_DELETE = serve


class MockS3(http.server.ThreadingHTTPServer):
    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.objects: dict[str, bytes] = {}
        self.requests: list[Request] = []
        self.faults: list[Fault] = []
        self.credentials = (ACCESS_KEY, SECRET_KEY)
        self.token: str | None = None
        self.region = REGION
        self.page_size = 1000
        self.upload_bytes_per_second: int | None = None
        self.lock = threading.Lock()
        self.closing = threading.Event()
        self.thread = threading.Thread(target=self.serve_forever, args=(0.01,))

    def __enter__(self) -> "MockS3":
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.closing.set()
        self.shutdown()
        self.thread.join()
        self.server_close()

    def environment(self) -> dict[str, str]:
        return client_environment(self.endpoint)

    def respond_to(self, request: Request) -> Response:
        with self.lock:
            self.requests.append(request)
            fault = self.faults.pop(0) if self.faults else no_fault
            return fault(request, lambda: self.refusal(request) or self.serve(request))

    def refusal(self, request: Request) -> Response | None:
        headers = request.headers
        given = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=[^/]+/\d+/([^/]+)/s3/aws4_request, ?"
                             r"SignedHeaders=([^,]+), ?Signature=(\w+)", headers["authorization"])
        assert given, headers["authorization"]
        if given[1] != self.region:
            return error_response(400, "AuthorizationHeaderMalformed", "the region is wrong",
                                  f"<Region>{self.region}</Region>")
        signed = {name: headers[name] for name in given[2].split(";")}
        assert {name for name in headers if name == "host" or "x-amz-" in name} <= set(signed)
        expected = authorization(request.method, request.path, request.query, signed,
                                 self.credentials, self.region)
        if not expected.endswith(given[3]) or f"={self.credentials[0]}/" not in given[0]:
            return error_response(403, "SignatureDoesNotMatch")
        if headers.get("x-amz-security-token") != self.token:
            return error_response(400, "InvalidToken")
        assert headers["x-amz-content-sha256"] == hashlib.sha256(request.body).hexdigest()
        if request.method in ("PUT", "POST"):
            assert base64.b64decode(headers["content-md5"]) == hashlib.md5(request.body).digest()
        return None

    def serve(self, request: Request) -> Response:
        host, is_virtual, _ = request.headers["host"].partition(".localhost:")
        bucket, _, key = (host + request.path if is_virtual else request.path[1:]).partition("/")
        if bucket != BUCKET:
            return error_response(404, "NoSuchBucket")
        if request.method == "PUT":
            self.objects[key] = request.body
            return Response(200, headers={"ETag": self.etag(key)})
        if request.method == "DELETE":
            self.objects.pop(key, None)
            return Response(204)
        if request.method == "POST":
            for name in ElementTree.fromstring(request.body).iterfind("{*}Object/{*}Key"):
                self.objects.pop(name.text or "", None)
            return Response(200, b"<DeleteResult/>")
        return self.get(key, request.headers.get("range")) if key else self.page(request.query)

    def etag(self, key: str) -> str:
        return f'"{hashlib.md5(self.objects[key]).hexdigest()}"'

    def get(self, key: str, byte_range: str | None = None) -> Response:
        if key not in self.objects:
            return error_response(404, "NoSuchKey")
        content, headers = self.objects[key], {"ETag": self.etag(key)}
        if not byte_range:
            return Response(200, content, headers)
        first = int(byte_range.removeprefix("bytes=").removesuffix("-"))
        headers["Content-Range"] = f"bytes {first}-{len(content) - 1}/{len(content)}"
        return Response(206, content[first:], headers)

    def page(self, query: dict[str, str]) -> Response:
        assert query["list-type"] == "2"
        prefix, entries = query["prefix"], {}
        # Like Amazon's, a token has characters that must be encoded.
        after = bytes.fromhex(query.get("continuation-token", "").removeprefix("+/= ")).decode()
        for key in (key for key in self.objects if key.startswith(prefix)):
            name, slash, _ = key[len(prefix):].partition("/")
            if slash and "delimiter" in query:
                common = f"{prefix}{name}/"
                entries[common] = (f"<CommonPrefixes><Prefix>{escape(common)}</Prefix>"
                                   "</CommonPrefixes>")
            else:
                entries[key] = f"<Contents><Key>{escape(key)}</Key></Contents>"
        left = sorted(name for name in entries if name > after)
        page = left[:self.page_size]
        token = "+/= " + page[-1].encode().hex() if page != left else None
        return listing("".join(entries[name] for name in page), token)
