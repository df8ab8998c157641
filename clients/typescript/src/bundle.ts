// Lets concurrent attempts share one HTTP request. clients/README.md has the rules.
import type { Attempt } from "./attempt";
import { BundleParser, type Part } from "./bundle_parser";
import type { Problem } from "./errors";
import { Exchange, type ExchangeOwner, type Message } from "./exchange";
import { formatHead, malformed, type ResponseHead, type ResponseHeaders } from "./http";
import type { Cause } from "./policy";
import type { Connection } from "./pool";
import { causeOf, isFromNode, networkProblem, notANode, wrongResponse } from "./problems";
import { performance, setImmediate, setTimeout } from "./timers";

const BUNDLE_TYPE = "application/vnd.multiraft.bundle";
const REQUESTS_MAX = 64;
const BUNDLE_BYTES_MAX = 64 << 10;
/** A node returns 413 in a bundle for a read with a larger value. */
export const BUNDLED_READ_BYTES_MAX = 16 << 10;
/** After each such value, this many more reads are sent alone, so that few are executed twice. */
const READS_ALONE = 8;
const READS_ALONE_MAX = 256;
const PAUSE_MS_MIN = 1000;
const PAUSE_MS_MAX = 60_000;
/** How long the end of the response may follow its last part. */
const END_MS_MAX = 1000;
/** These headers of a bundle's response describe all of its parts. */
const COMMON_HEADERS = ["multiraft-served-by", "multiraft-cluster", "server", "via"];

/** Decides which attempts to one address travel together. */
export class Bundler {
  /** The last probe has found a node that accepts bundles. */
  isOffered = false;
  /** True after a node has accepted a bundle, and false after a proxy has responded instead. */
  #passesBundles?: boolean;
  #openAttempts = 0;
  #readsAlone = 0;
  #pausedUntil = 0;
  #pauseMs = PAUSE_MS_MIN;
  #waiting: Attempt[] = [];

  /** Counts an attempt until `leave`. Returns true if it should wait for a bundle. */
  enter(isRead: boolean, isProxy: boolean, now: number): boolean {
    if (this.#openAttempts++ === 0 || !this.isOffered || now < this.#pausedUntil) return false;
    // A proxy's refusal would leave a write in doubt, so only reads find out whether it refuses.
    if (!isRead) return this.#passesBundles ?? !isProxy;
    if (this.#readsAlone === 0) return true;
    this.#readsAlone--;
    return false;
  }

  leave() {
    this.#openAttempts--;
  }

  /** Sends the attempt at the end of this turn of the event loop. */
  add(attempt: Attempt) {
    if (this.#waiting.push(attempt) === 1) setImmediate(this.#flush);
  }

  noteLargeRead() {
    this.#readsAlone = Math.min(this.#readsAlone + READS_ALONE, READS_ALONE_MAX);
  }

  noteSuccess() {
    this.#pauseMs = PAUSE_MS_MIN;
    this.#passesBundles = true;
  }

  noteForeignResponse() {
    this.#passesBundles = false;
  }

  /** A proxy may be unable to pass bundles, so the retries are sent alone. */
  noteFailure() {
    const now = performance.now();
    if (now < this.#pausedUntil) return;
    this.#pausedUntil = now + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_MS_MAX);
  }

  readonly #flush = () => {
    const waiting = this.#waiting.filter((attempt) => !attempt.hasEnded);
    this.#waiting = [];
    while (waiting.length > 0) {
      const members = waiting.splice(0, countCompatible(waiting));
      if (members.length === 1) members[0]!.sendAlone();
      else new Bundle(this, members);
    }
  };
}

/** Returns how many of the first attempts fit into one bundle. */
function countCompatible(attempts: Attempt[]): number {
  const { secrets, commonLines } = attempts[0]!;
  let bytes = 0;
  const count = attempts.findIndex((attempt, i) =>
    i === REQUESTS_MAX || (bytes += attempt.bundledBytes) > BUNDLE_BYTES_MAX ||
    attempt.secrets !== secrets || attempt.commonLines !== commonLines);
  return count < 0 ? attempts.length : count;
}

/** One request that carries those of several attempts. If it is lost, each of them is. */
export class Bundle implements ExchangeOwner {
  /** The first attempt provides the address, the credentials and the id of the request. */
  readonly #first: Attempt;
  readonly #id: string;
  readonly #connection: Connection;
  readonly #exchange: Exchange;
  /** By their numbers. An entry is cleared when its response arrives. */
  #members: (Attempt | undefined)[];
  #awaited: number;
  #parser?: BundleParser;

  constructor(private readonly bundler: Bundler, members: Attempt[]) {
    const { address, secrets, id } = (this.#first = members[0]!);
    this.#id = id;
    this.#members = members;
    this.#awaited = members.length;
    this.#connection = address.pool.take(secrets.tls, performance.now());
    for (const member of members) member.join(this, this.#connection);
    this.#exchange = new Exchange(this.#connection, this);
  }

  /** An attempt was abandoned. Once none is left, closing the connection stops the node's work. */
  leave() {
    if (--this.#awaited === 0) this.#exchange.close();
  }

  /** An attempt that was abandoned while the socket was connecting must not be sent. */
  compose(): Message {
    const members = (this.#members = this.#open());
    const body = Buffer.allocUnsafe(members.reduce((sum, each) => sum + each.bundledBytes, 0));
    let at = 0;
    for (const { bundledHead, request } of members) {
      at += body.write(bundledHead, at, "latin1");
      at += request.body?.copy(body, at) ?? 0;
    }
    const lines =
      `${this.#first.commonLines}X-Request-Id: ${this.#id}\r\nContent-Type: ${BUNDLE_TYPE}\r\n`;
    return { head: formatHead("POST", "/v1/bundle", lines, body.length), body };
  }

  onSent(isLast: boolean) {
    const now = performance.now();
    for (const member of this.#members) member?.noteSent(isLast, now);
  }

  onHead({ status, headers }: ResponseHead) {
    const { address } = this.#first;
    address.heardAt = performance.now();
    if (!address.replacesIds && (headers["x-request-id"] ?? this.#id) !== this.#id) {
      this.#fail(wrongResponse(address), "other_request");
    } else if (isFromNode(headers) && status === 200 && headers["content-type"] === BUNDLE_TYPE) {
      const common: ResponseHeaders = {};
      for (const name of COMMON_HEADERS) if (name in headers) common[name] = headers[name];
      this.#parser = new BundleParser(common);
      this.bundler.noteSuccess();
    } else if (isFromNode(headers) && ((status >= 400 && status < 500) || status === 503)) {
      // The node has executed nothing. Alone, each attempt gets the response that applies to it.
      for (const member of this.#giveUp()) member.sendAlone();
    } else {
      this.bundler.noteForeignResponse();
      for (const member of this.#giveUp()) {
        if (member.request.isWrite) member.fail(notANode(address, status), "not_a_node");
        else member.sendAlone();
      }
    }
  }

  onBody(piece: Buffer) {
    const now = (this.#first.address.heardAt = performance.now());
    let parts: Part[];
    try {
      parts = this.#parser!.feed(piece);
    } catch (error) {
      return this.onError(error as Error);
    }
    for (const member of this.#members) if (member) member.activeAt = now;
    for (const part of parts) {
      const member = this.#members[part.number];
      if (!member) return this.onError(malformed("a bundle has a response without a request"));
      this.#members[part.number] = undefined;
      if (member.hasEnded) continue;
      this.#awaited--;
      member.onPart(part, now);
    }
    if (this.#awaited > 0 || this.#exchange.isComplete) return;
    if (this.#members.some(Boolean)) this.#exchange.close();
    else setTimeout(() => this.#exchange.close(), END_MS_MAX).unref();
  }

  onComplete() {
    if (this.#awaited > 0) this.onError(malformed("a bundle lacks a response"));
  }

  onError(error: Error) {
    const problem = networkProblem(this.#first.address, error, this.#connection.socket);
    this.#fail(problem, causeOf(problem));
  }

  #open(): Attempt[] {
    return this.#members.filter((member): member is Attempt => !!member && !member.hasEnded);
  }

  /** Closes the connection, and returns the attempts that have no response. */
  #giveUp(): Attempt[] {
    const open = this.#open();
    this.#members = [];
    this.#exchange.close();
    this.#connection.socket.destroy();
    this.bundler.noteFailure();
    return open;
  }

  #fail(problem: Problem, cause: Cause) {
    for (const member of this.#giveUp()) member.fail(problem, cause);
  }
}
