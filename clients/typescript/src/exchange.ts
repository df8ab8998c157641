import { Readable } from "node:stream";
import { type ResponseHead, ResponseParser } from "./http";
import type { Connection, ConnectionUser } from "./pool";

const INLINE_BYTES = 1024;
const PIECE_BYTES = 64 << 10;

export interface Message {
  head: string;
  body?: Buffer;
}

/** An exchange calls only `compose` before its constructor returns, and nothing after `close`. */
export interface ExchangeOwner {
  /** Returns the request, at the moment when it can be written. */
  compose(): Message;
  /** The operating system has accepted a piece of the request. */
  onSent(isLast: boolean): void;
  onHead(head: ResponseHead): void;
  onBody(piece: Buffer): void;
  onComplete(): void;
  onError(error: Error): void;
}

/**
 * Writes one request to a connection, and reads its response. It does not use `node:http`, because
 * packages that replace the agent of that module would send the token over a plain connection.
 */
export class Exchange implements ConnectionUser {
  readonly #parser = new ResponseParser();
  #stream?: Readable;
  #isWritten = false;
  /** Once this is false, the connection may belong to another exchange. */
  #isOpen = true;

  constructor(private readonly connection: Connection, private readonly owner: ExchangeOwner) {
    connection.user = this;
    if (connection.isEstablished) this.onEstablished();
  }

  get isComplete(): boolean {
    return this.#parser.isComplete;
  }

  /** Closes the connection, unless the response is complete. */
  close() {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    this.connection.socket.destroy();
    this.#stream?.destroy();
  }

  /**
   * Called from `onHead`, it diverts the rest of the response from the owner to a stream. The
   * socket is read only as fast as that stream, and destroying either one destroys the other.
   */
  streamBody(): Readable {
    return (this.#stream = new Readable({
      read: () => {
        if (this.#isOpen) this.connection.socket.resume();
      },
      destroy: (error, done) => {
        this.close();
        done(error);
      },
    }));
  }

  onEstablished() {
    if (!this.#isOpen) return;
    const { head, body } = this.owner.compose();
    const { socket } = this.connection;
    if (body && body.length >= INLINE_BYTES) {
      socket.cork();
      socket.write(head, "latin1");
      this.#writeBody(body);
      socket.uncork();
    } else {
      // One string is cheaper than a second buffer.
      this.#isWritten = true;
      socket.write(body ? head + body.toString("latin1") : head, "latin1", (error) => {
        if (!error && this.#isOpen) this.owner.onSent(true);
      });
    }
  }

  onData(data: Buffer) {
    const parser = this.#parser;
    const hadHead = parser.head !== undefined;
    try {
      parser.feed(data);
    } catch (error) {
      return this.onClose(error as Error);
    }
    if (parser.head && !hadHead && this.#isOpen) this.owner.onHead(parser.head);
    const piece = parser.takeBody();
    if (piece && this.#isOpen) {
      if (!this.#stream) this.owner.onBody(piece);
      else if (!this.#stream.push(piece)) this.connection.socket.pause();
    }
    if (parser.isComplete) this.#complete();
  }

  onEnd() {
    this.#parser.feedEnd();
    if (this.#parser.isComplete) this.#complete();
    else this.onClose();
  }

  onClose(error = new Error("it was closed before the response was complete")) {
    if (!this.#isOpen) return;
    this.close();
    if (!this.#stream) this.owner.onError(error);
  }

  /** Writes a large body in pieces, because Node.js reports no progress within one write. */
  #writeBody(rest: Buffer) {
    const isLast = (this.#isWritten = rest.length <= PIECE_BYTES);
    this.connection.socket.write(rest.subarray(0, PIECE_BYTES), (error) => {
      if (error || !this.#isOpen) return;
      this.owner.onSent(isLast);
      if (!isLast) this.#writeBody(rest.subarray(PIECE_BYTES));
    });
  }

  #complete() {
    if (!this.#isOpen) return;
    this.#isOpen = false;
    const { connection } = this;
    // A node can refuse a request before it has read the body.
    if (this.#parser.closes || !this.#isWritten) connection.socket.destroy();
    // The owner goes first, because it may find that the connection must not be used again.
    if (this.#stream) this.#stream.push(null);
    else this.owner.onComplete();
    connection.release();
  }
}
