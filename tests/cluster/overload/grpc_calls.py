"""A gRPC client that makes many calls on one HTTP/2 connection, and can stop reading them."""

import asyncio
import contextlib
import struct
import urllib.parse

import hpack  # type: ignore[import]

from .connection import CLOSED, Address, Connection, Tally, cancel

OK = "grpc 0"

PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INITIAL_WINDOW_SIZE, MAX_FRAME_SIZE = 4, 5
REFUSED_STREAM = 7
FRAME_BYTES = 1 << 14
DEFAULT_WINDOW_BYTES = 65_535
WINDOW_BYTES_MAX = (1 << 31) - 1


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return len(payload).to_bytes(3) + bytes([kind, flags]) + stream.to_bytes(4) + payload


class Grpc:
    """One call. If it `streams`, its first response counts as a success, and it stays open."""

    is_for_store = True

    def __init__(self, method: str, *messages: bytes, streams: bool = False) -> None:
        self.method = method
        self.streams = streams
        self.body = b"".join(b"\0" + len(each).to_bytes(4) + each for each in messages)
        fields = {":method": "POST", ":scheme": "http", ":path": method, ":authority": "store"}
        fields |= {"content-type": "application/grpc", "te": "trailers"}
        # Fields that are never indexed are valid on any connection, so they are encoded once.
        self.head = hpack.Encoder().encode([(*each, True) for each in fields.items()], False)

    async def run(self, address: Address, depth: int, reads: bool, tally: Tally) -> None:
        """Makes the call `depth` times at once on a new connection, and counts the outcomes."""
        await Channel([self] * depth, reads, tally).run(address)


class Channel:
    """A client that does not read grants one byte to each response, and no more after that.

    That is how gRPC's libraries hold back a response that the application does not take.
    """

    def __init__(self, calls: list[Grpc], reads: bool, tally: Tally) -> None:
        self.calls = {2 * number + 1: call for number, call in enumerate(calls)}  # Open streams.
        self.uncounted = set(self.calls)
        self.reads = reads
        self.tally = tally
        self.connection = Connection()
        self.decoder = hpack.Decoder()
        self.initial_window = DEFAULT_WINDOW_BYTES
        self.windows = dict.fromkeys(self.calls, 0)  # Granted minus sent, without the initial one.
        self.connection_window = DEFAULT_WINDOW_BYTES
        self.may_send = asyncio.Event()
        window = WINDOW_BYTES_MAX if reads else 1
        settings = struct.pack(">HIHI", INITIAL_WINDOW_SIZE, window, MAX_FRAME_SIZE, 1 << 20)
        self.output = bytearray(PREFACE + frame(SETTINGS, 0, 0, settings))
        self._grant(WINDOW_BYTES_MAX - DEFAULT_WINDOW_BYTES)

    async def run(self, address: Address) -> None:
        senders = []
        try:
            await self.connection.open(address)
            senders.append(asyncio.create_task(self._send()))
            while self.calls:
                await self._receive_frame()
        except OSError as error:
            self.tally.add(CLOSED, repr(error), len(self.uncounted))
        finally:
            await cancel(senders)
            self.connection.close()

    def _grant(self, size: int) -> None:
        self.output += frame(WINDOW_UPDATE, 0, 0, size.to_bytes(4))

    async def _send(self) -> None:
        for stream, call in self.calls.items():
            self.output += frame(HEADERS, END_HEADERS, stream, call.head)
        unsent = {stream: memoryview(call.body) for stream, call in self.calls.items()}
        with contextlib.suppress(OSError):  # The reader reports the end of the connection.
            while True:
                self.may_send.clear()
                # All streams advance in turn, so that the node holds many unfinished requests.
                for stream in list(unsent):
                    unsent[stream] = self._add_data(stream, unsent[stream])
                    if not unsent[stream]:
                        del unsent[stream]
                if self.output:
                    output, self.output = bytes(self.output), bytearray()
                    await self.connection.send(output)
                else:
                    await self.may_send.wait()

    def _add_data(self, stream: int, unsent: memoryview) -> memoryview:
        """Adds one frame to the output if flow control permits, and returns what remains."""
        if stream not in self.calls:
            return unsent[:0]
        window = min(self.connection_window, self.initial_window + self.windows[stream])
        size = max(0, min(len(unsent), window, FRAME_BYTES))
        if size:
            flags = END_STREAM if size == len(unsent) else 0
            self.output += frame(DATA, flags, stream, bytes(unsent[:size]))
            self.connection_window -= size
            self.windows[stream] -= size
        return unsent[size:]

    async def _receive_frame(self) -> None:
        head = await self.connection.read(9)
        size, kind, flags = int.from_bytes(head[:3]), head[3], head[4]
        stream = int.from_bytes(head[5:])
        if kind == DATA:
            if stream in self.calls and (self.calls[stream].streams or not self.reads):
                self._count(stream, OK)
            return await self.connection.skip(size)
        payload = await self.connection.read(size)
        if kind == HEADERS:
            fields = dict(self.decoder.decode(payload))
            if flags & END_STREAM:
                outcome = f"grpc {fields['grpc-status']}"
                text = urllib.parse.unquote(fields.get("grpc-message", ""))
                self._end(stream, outcome if outcome == OK else f"{outcome}: {text}")
        elif kind == RST_STREAM:
            code = int.from_bytes(payload)
            # gRPC's libraries report a refused stream as Unavailable.
            self._end(stream, "grpc 14: refused" if code == REFUSED_STREAM else f"reset {code}")
        else:
            self._control(kind, flags, stream, payload)

    def _control(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        if kind == WINDOW_UPDATE and stream:
            self.windows[stream] += int.from_bytes(payload)
        elif kind == WINDOW_UPDATE:
            self.connection_window += int.from_bytes(payload)
        elif kind == SETTINGS and not flags & ACK:
            settings = dict(struct.iter_unpack(">HI", payload))
            self.initial_window = settings.get(INITIAL_WINDOW_SIZE, self.initial_window)
            self.output += frame(SETTINGS, ACK, 0)
        elif kind == PING and not flags & ACK:
            self.output += frame(PING, ACK, 0, payload)
        elif kind == GOAWAY and (code := int.from_bytes(payload[4:8])):
            self.tally.add(f"goaway {code}", payload[8:].decode("latin1"))
        self.may_send.set()

    def _count(self, stream: int, outcome: str) -> None:
        if stream in self.uncounted:
            self.uncounted.remove(stream)
            self.tally.add(outcome)

    def _end(self, stream: int, outcome: str) -> None:
        if self.calls.pop(stream, None) and outcome != OK:
            self.uncounted.add(stream)  # The error of a stream counts also after its first message.
        self._count(stream, outcome)
