// The syntax of the response to a bundle, without any I/O.
import { HEAD_BYTES_MAX, malformed, RESPONSE_BYTES_MAX, type ResponseHeaders } from "./http";

const FRAME_LINE = /^(\d{1,2}) ([2-5]\d\d) (\d{1,5}) (\d{1,9})\r\n/;
const FRAME_LINE_BYTES_MAX = 24;
const LINE_FEED = 10;
const NO_BYTES = Buffer.alloc(0);

/** The response to the request with this number. Its body shares its memory with nothing else. */
export interface Part {
  number: number;
  status: number;
  headers: ResponseHeaders;
  body: Buffer;
}

/** Parses the body of the response, in whatever pieces it arrives. */
export class BundleParser {
  /** The beginning of an incomplete part. */
  #pieces: Buffer[] = [];
  #missingBytes = 0;

  /** Each part gets the `common` headers too. */
  constructor(private readonly common: ResponseHeaders) {}

  /** Returns the parts that the piece completes. Throws a `SyntaxError` if one is malformed. */
  feed(piece: Buffer): Part[] {
    const parts: Part[] = [];
    this.#pieces.push(piece);
    if ((this.#missingBytes -= piece.length) > 0) return parts;
    const data = this.#pieces.length === 1 ? piece : Buffer.concat(this.#pieces);
    let at = 0;
    for (let end; at < data.length && (end = this.#readPart(data, at, parts));) at = end;
    this.#pieces = at < data.length ? [data.subarray(at)] : [];
    return parts;
  }

  /** Returns where the part ends, or 0 if it is incomplete. */
  #readPart(data: Buffer, at: number, parts: Part[]): number {
    const headAt = data.indexOf(LINE_FEED, at) + 1;
    if (headAt === 0 && data.length - at < FRAME_LINE_BYTES_MAX) return 0;
    const line = FRAME_LINE.exec(data.toString("latin1", at, headAt));
    const headBytes = Number(line?.[3]);
    const bodyBytes = Number(line?.[4]);
    if (!line || headBytes > HEAD_BYTES_MAX || bodyBytes > RESPONSE_BYTES_MAX) {
      throw malformed("a response in a bundle has no valid first line");
    }
    const bodyAt = headAt + headBytes;
    const end = bodyAt + bodyBytes;
    if ((this.#missingBytes = end - data.length) > 0) return 0;
    const headers = this.#parseHeaders(data.toString("latin1", headAt, bodyAt));
    const body = bodyBytes > 0 ? Buffer.allocUnsafeSlow(bodyBytes) : NO_BYTES;
    data.copy(body, 0, bodyAt, end);
    parts.push({ number: Number(line[1]), status: Number(line[2]), headers, body });
    return end;
  }

  #parseHeaders(text: string): ResponseHeaders {
    // Adding properties to the result of a spread takes V8 seven times as long.
    const headers: ResponseHeaders = Object.assign({}, this.common);
    for (let at = 0, end; at < text.length; at = end + 2) {
      const colon = text.indexOf(": ", at);
      end = text.indexOf("\r\n", at);
      if (colon < 0 || end < colon) throw malformed("a header in a bundle is malformed");
      headers[text.slice(at, colon).toLowerCase()] = text.slice(colon + 2, end);
    }
    return headers;
  }
}
