// The syntax of HTTP/1.1, without any I/O.
import { invalid } from "./errors";

/** Limits a head together with the interim responses before it, and likewise a trailer. */
export const HEAD_BYTES_MAX = 64 << 10;
export const RESPONSE_BYTES_MAX = 128 << 20;

const VERSION = "HTTP/1.";
const STATUS_LINE = /^HTTP\/1\.([01]) ([1-9]\d\d)(?: [\t -~\x80-\xff]*)?\r\n$/;
const FIELD_LINE = /^([\w!#$%&'*+.^`|~-]+):([\t -~\x80-\xff]*)\r\n$/;
const FOLDED_LINE = /^[\t ][\t -~\x80-\xff]*\r\n$/;
/** A proxy may repeat the length. */
const LENGTH = /^(\d{1,15})(?:[\t ]*,[\t ]*\1)*$/;
const CHUNK_LINE = /^([\da-f]{1,12})[\t ]*(?:;[\t -~\x80-\xff]*)?\r\n$/i;
const NOT_IN_VALUE = /[^\t -~\x80-\xff]/;
const NOT_IN_TARGET = /[^!-~]/;
/** These headers are not lists, so only the first of each counts. */
const SINGLE_VALUED = ["content-type", "etag", "retry-after"];

/** The names are in lower case. The values of a repeated header are joined by commas. */
export type ResponseHeaders = Record<string, string | undefined>;

export interface ResponseHead {
  status: number;
  headers: ResponseHeaders;
}

/** The names must be constants. Throws if a value could end its line. */
export function formatHeaders(headers: Record<string, string>): string {
  let lines = "";
  for (const name of Object.keys(headers)) {
    const value = headers[name]!;
    // The value is left out, because it may be the token.
    if (NOT_IN_VALUE.test(value)) throw invalid(`the header ${name} has an invalid character`);
    lines += `${name}: ${value}\r\n`;
  }
  return lines;
}

/** Returns the head of a request, to be sent as Latin-1. Throws if the target is invalid. */
export function formatHead(method: string, target: string, lines: string, bodyBytes?: number) {
  if (NOT_IN_TARGET.test(target)) throw invalid("a URL must not have spaces or control characters");
  const head = `${method} ${target} HTTP/1.1\r\n${lines}`;
  // Some proxies refuse a POST without a length, even if it has no body.
  const hasLength = bodyBytes !== undefined || (method !== "GET" && method !== "DELETE");
  return hasLength ? `${head}Content-Length: ${bodyBytes ?? 0}\r\n\r\n` : `${head}\r\n`;
}

/** What the parser expects next. */
type State =
  "status" | "field" | "body" | "bodyUntilEnd" | "chunkSize" | "chunk" | "trailer" | "nothing";

/** The message quotes nothing of the response, which may echo the token. */
export const malformed = (why: string) =>
  new SyntaxError(`the response is not valid HTTP: ${why}`);

/** The body has a coding such as gzip, so its bytes are not those that the node has sent. */
export class EncodedResponse extends SyntaxError {}

function refuseCodings(codings: string | undefined, allowed: string) {
  if (codings?.toLowerCase().split(",").some((coding) => !["", allowed].includes(coding.trim()))) {
    throw new EncodedResponse("the response is compressed or otherwise encoded");
  }
}

/** Parses one response, in whatever pieces it arrives. It skips interim responses. */
export class ResponseParser {
  /** Undefined until the head is complete. */
  head?: ResponseHead;
  /** The connection cannot carry another request. */
  closes = false;
  #state: State = "status";
  #status = 0;
  #headers: ResponseHeaders = {};
  /** The last header, which a folded line may still continue. */
  #field?: { name: string; value: string };
  #partialLine = "";
  #lineBytesLeft = HEAD_BYTES_MAX;
  /** What remains of the body or of the chunk. */
  #dataBytesLeft = 0;
  #pieces: Buffer[] = [];

  get isComplete(): boolean {
    return this.#state === "nothing";
  }

  /** Throws a `SyntaxError` if it refuses the response, and must then not be called again. */
  feed(data: Buffer) {
    let at = 0;
    while (at < data.length && !this.isComplete) {
      at += this.#dataBytesLeft > 0 ? this.#readData(data, at) : this.#readLines(data, at);
    }
    if (at < data.length) this.closes = true;
  }

  /** The server has closed the connection in an orderly way. */
  feedEnd() {
    this.closes = true;
    if (this.#state === "bodyUntilEnd") this.#state = "nothing";
  }

  /**
   * Returns the part of the body that has arrived since the last call. It is a copy, so that a
   * value which the application keeps shares its memory with nothing else.
   */
  takeBody(): Buffer | undefined {
    const pieces = this.#pieces;
    if (pieces.length === 0) return undefined;
    this.#pieces = [];
    const body = Buffer.allocUnsafeSlow(pieces.reduce((sum, { length }) => sum + length, 0));
    let at = 0;
    for (const piece of pieces) at += piece.copy(body, at);
    return body;
  }

  /** Returns the number of bytes that it has consumed, like `#readLines`. */
  #readData(data: Buffer, at: number): number {
    const length = Math.min(this.#dataBytesLeft, data.length - at);
    this.#pieces.push(data.subarray(at, at + length));
    this.#dataBytesLeft -= length;
    if (this.#dataBytesLeft === 0 && this.#state === "body") this.#state = "nothing";
    return length;
  }

  #readLines(data: Buffer, at: number): number {
    // Decoding a whole head at once is much cheaper than decoding each of its lines.
    const ending = this.head ? "\n" : "\r\n\r\n";
    const end = data.indexOf(ending, at, "latin1");
    const text = data.toString("latin1", at, end < 0 ? data.length : end + ending.length);
    let from = 0;
    while (from < text.length && this.#dataBytesLeft === 0 && !this.isComplete) {
      const to = text.indexOf("\n", from) + 1 || text.length;
      this.#lineBytesLeft -= to - from;
      if (this.#lineBytesLeft < 0) throw malformed("its headers exceed 64 KiB");
      const line = this.#partialLine + text.slice(from, to);
      const isWhole = text[to - 1] === "\n";
      this.#partialLine = isWhole ? "" : line;
      from = to;
      if (isWhole) this.#takeLine(line);
    }
    // A server of another protocol may never send the end of a line.
    if (this.#state === "status" && !VERSION.startsWith(this.#partialLine.slice(0, 7))) {
      throw malformed("it has no status line");
    }
    return from;
  }

  #takeLine(line: string) {
    const isEmpty = line === "\r\n";
    switch (this.#state) {
      case "status":
        return this.#takeStatus(line);
      case "field":
        return isEmpty ? this.#endHead() : this.#takeField(line);
      case "chunkSize":
        return this.#takeChunkSize(line);
      case "chunk":
        if (!isEmpty) throw malformed("a chunk is longer than its size");
        this.#state = "chunkSize";
        return;
      default:
        if (isEmpty) this.#state = "nothing";
        else if (!FIELD_LINE.test(line) && !FOLDED_LINE.test(line)) {
          throw malformed("a trailer is malformed");
        }
    }
  }

  #takeStatus(line: string) {
    const match = STATUS_LINE.exec(line);
    if (!match) throw malformed("it has no status line");
    this.closes = match[1] === "0";
    this.#status = Number(match[2]);
    if (this.#status === 101) throw malformed("it switches to another protocol");
    this.#headers = Object.create(null) as ResponseHeaders;
    this.#state = "field";
  }

  #takeField(line: string) {
    const match = FIELD_LINE.exec(line);
    if (match) {
      this.#endField();
      this.#field = { name: match[1]!.toLowerCase(), value: match[2]!.trim() };
    } else if (this.#field && FOLDED_LINE.test(line)) {
      this.#field.value = `${this.#field.value} ${line.trim()}`.trim();
    } else {
      throw malformed("a header is malformed");
    }
  }

  #endField() {
    if (!this.#field) return;
    const { name, value } = this.#field;
    this.#field = undefined;
    const earlier = this.#headers[name];
    if (earlier === undefined) this.#headers[name] = value;
    else if (!SINGLE_VALUED.includes(name)) this.#headers[name] = `${earlier}, ${value}`;
  }

  #endHead() {
    this.#endField();
    const status = this.#status;
    if (status < 200) return void (this.#state = "status");
    const headers = this.#headers;
    const { connection, "transfer-encoding": encoding, "content-length": length } = headers;
    if (connection?.toLowerCase().includes("close")) this.closes = true;
    if (status === 204 || status === 304) {
      this.#state = "nothing";
    } else if (encoding !== undefined) {
      refuseCodings(encoding, "chunked");
      // With both headers, a proxy may see the end of the body elsewhere than this parser does.
      if (length !== undefined) throw malformed("it has both a length and a transfer encoding");
      if (encoding.toLowerCase() !== "chunked") throw malformed("its transfer encoding is unknown");
      this.#state = "chunkSize";
    } else if (length !== undefined) {
      const match = LENGTH.exec(length);
      if (!match) throw malformed("its length is not a number");
      this.#dataBytesLeft = Number(match[1]);
      this.#state = this.#dataBytesLeft > 0 ? "body" : "nothing";
    } else {
      this.#dataBytesLeft = Infinity;
      this.#state = "bodyUntilEnd";
    }
    if (!this.isComplete) refuseCodings(headers["content-encoding"], "identity");
    this.#lineBytesLeft = HEAD_BYTES_MAX;
    this.head = { status, headers };
  }

  #takeChunkSize(line: string) {
    const match = CHUNK_LINE.exec(line);
    if (!match) throw malformed("the size of a chunk is not a number");
    this.#dataBytesLeft = parseInt(match[1]!, 16);
    this.#lineBytesLeft = HEAD_BYTES_MAX;
    this.#state = this.#dataBytesLeft > 0 ? "chunk" : "trailer";
  }
}
