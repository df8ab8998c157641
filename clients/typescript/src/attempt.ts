import { randomBytes } from "node:crypto";
import type { Address } from "./address";
import { type Bundle, BUNDLED_READ_BYTES_MAX } from "./bundle";
import type { Part } from "./bundle_parser";
import type { Credentials, Secrets } from "./credentials";
import type { Problem } from "./errors";
import { Exchange, type ExchangeOwner, type Message } from "./exchange";
import { formatHead, formatHeaders, RESPONSE_BYTES_MAX, type ResponseHead } from "./http";
import type { Identity } from "./identity";
import { type Cause, nodeTimeoutMs } from "./policy";
import type { Connection } from "./pool";
import {
  causeOf, interpret, isFromNode, networkProblem, notANode, wrongCluster, wrongResponse,
} from "./problems";
import type { Reply, Request } from "./request";
import { performance } from "./timers";

/** A larger request would crowd a bundle, or exceed the limit for its headers. */
const BUNDLED_BYTES_MAX = 12 << 10;
const LEADER_WAIT_MS = "250";
/** A node that refuses a request with one of these codes may not have read the id in its head. */
const UNREAD_HEAD = [
  "malformed_http", "target_too_long", "header_too_large", "bad_expectation", "timeout",
  "too_many_connections",
];

/** What the attempts of one client share. */
export class Sender {
  readonly #idPrefix = `${randomBytes(12).toString("base64url")}-`;
  #attempts = 0;
  #last?: { name: string; secrets: Secrets; token?: string; clusterId?: string; lines: string };

  constructor(readonly credentials: Credentials, readonly identity: Identity) {}

  newId(): string {
    return this.#idPrefix + (this.#attempts++).toString(36);
  }

  /** The headers that a bundle sends only once. Most attempts have those of the previous one. */
  commonLines({ name }: Address, secrets: Secrets, { isProbe, isAnonymous }: Request): string {
    const clusterId = isProbe ? undefined : this.identity.id;
    const token = isAnonymous ? undefined : secrets.authorization;
    const last = this.#last;
    const isSameSender = last?.secrets === secrets && last.token === token;
    if (isSameSender && last.name === name && last.clusterId === clusterId) return last.lines;
    const defaultPort = secrets.tls ? ":443" : ":80";
    const headers: Record<string, string> = {
      "Host": name.endsWith(defaultPort) ? name.slice(0, -defaultPort.length) : name,
      "Accept-Encoding": "identity",
      "Multiraft-Leader-Wait": LEADER_WAIT_MS,
    };
    if (clusterId) headers["Multiraft-Cluster"] = clusterId;
    if (token) headers["Authorization"] = token;
    this.#last = { name, secrets, token, clusterId, lines: formatHeaders(headers) };
    return this.#last.lines;
  }
}

export interface Route {
  address: Address;
  needsNewConnection?: boolean;
}

/** A write without a time could not be retried, so the loss of a bundle would end its call. */
function fitsBundle({ mayBeBundled, isWrite, path, headers, body }: Request): boolean {
  return !!mayBeBundled && (!isWrite || "Idempotency-Time" in headers) &&
    path.length + (body?.length ?? 0) <= BUNDLED_BYTES_MAX;
}

/**
 * One HTTP request, which is sent alone or in a bundle. It has no timer, and ends with a reply or
 * when its owner closes it. It follows no redirect and uses no proxy of the environment, so the
 * token goes only to its address.
 */
export class Attempt implements ExchangeOwner {
  readonly address: Address;
  /** Undefined while the attempt waits for its bundle. */
  connection?: Connection;
  readonly secrets: Secrets;
  id: string;
  readonly commonLines: string;
  /** Its head within a bundle, if it may travel in one. */
  readonly bundledHead: string = "";
  hasEnded = false;
  /** When bytes were last sent or received. */
  activeAt: number;
  /** When the operating system accepted the last byte of the request. */
  sentAt = Infinity;
  /** The start of the last silence that its owner has reported to the cluster. */
  suspectedSince = -Infinity;
  readonly #ownLines: string;
  readonly #fitsBundle: boolean;
  #message?: Message;
  #exchange?: Exchange;
  #bundle?: Bundle;
  #head?: ResponseHead;
  readonly #pieces: Buffer[] = [];
  #bodyBytes = 0;
  #hasOtherId = false;

  /** `onEnd` is not called before the constructor returns, nor after `close`. */
  constructor(
    private readonly sender: Sender,
    { address, needsNewConnection }: Route,
    readonly request: Request,
    readonly startedAt: number,
    private readonly deadline: number,
    private readonly onEnd: (reply: Reply, attempt: Attempt) => void,
  ) {
    this.address = address;
    this.activeAt = startedAt;
    this.id = sender.newId();
    this.secrets = sender.credentials.current(startedAt);
    this.commonLines = sender.commonLines(address, this.secrets, request);
    this.#ownLines = formatHeaders(request.headers);
    this.#fitsBundle = !needsNewConnection && fitsBundle(request);
    const { bundler } = address.pool;
    if (this.#fitsBundle && bundler.enter(!request.isWrite, address.isProxy, startedAt)) {
      this.bundledHead = this.#formatHead("", startedAt);
      bundler.add(this);
    } else {
      this.#send(startedAt, needsNewConnection);
    }
  }

  /** The node may have received the request. */
  get mayHaveArrived(): boolean {
    return !!this.connection?.isEstablished;
  }

  get bundledBytes(): number {
    return this.bundledHead.length + (this.request.body?.length ?? 0);
  }

  join(bundle: Bundle, connection: Connection) {
    this.#bundle = bundle;
    this.connection = connection;
  }

  /** The attempt has found no bundle, or a node has refused to execute it in one. */
  sendAlone() {
    if (this.hasEnded) return;
    if (this.#bundle) this.id = this.sender.newId();
    this.#bundle = undefined;
    this.#send(performance.now());
  }

  /** Abandons the attempt, and closes its connection unless other attempts need that. */
  close() {
    if (!this.#finish()) return;
    this.#bundle?.leave();
    if (!this.#exchange) return;
    this.#exchange.close();
    // A complete response may belong to another request, and then so would the next one.
    this.connection!.socket.destroy();
  }

  fail(problem: Problem, cause: Cause) {
    if (this.hasEnded) return;
    const failure = { cause, wasSent: this.mayHaveArrived };
    this.close();
    const endedAt = performance.now();
    this.onEnd({ address: this.address, endedAt, headers: {}, problem, failure }, this);
  }

  compose(): Message {
    return this.#message!;
  }

  noteSent(isLast: boolean, now: number) {
    this.activeAt = now;
    if (isLast) this.sentAt = now;
  }

  /** Its response has arrived in a bundle, which has checked the id. */
  onPart(part: Part, now: number) {
    const { address, request } = this;
    if (part.status === 413 && !request.isWrite) return this.sendAlone();
    this.#bundle = undefined;
    if (!this.#verifyCluster(part, now)) return;
    this.#end(interpret(address, request, part, part.body, now));
  }

  onSent(isLast: boolean) {
    this.noteSent(isLast, performance.now());
  }

  onHead(head: ResponseHead) {
    const { address, request, id } = this;
    const { status, headers } = (this.#head = head);
    const now = (this.activeAt = address.heardAt = performance.now());
    const checksId = !request.isProbe && !address.replacesIds;
    this.#hasOtherId = checksId && (headers["x-request-id"] ?? id) !== id;
    const mayBeUnread = status >= 400 && headers.connection?.toLowerCase() === "close";
    if (this.#hasOtherId && !mayBeUnread) {
      return this.fail(wrongResponse(address), "other_request");
    }
    if (!request.isProbe && !this.#verifyCluster(head, now)) return;
    if (request.path === "/livez" && status === 200) {
      address.pool.bundler.isOffered = headers["multiraft-bundles"] === "true";
    }
    if (request.expects === "stream" && status === 200 && isFromNode(headers)) {
      this.#end({ address, endedAt: now, status, headers, stream: this.#exchange!.streamBody() });
    }
  }

  onBody(piece: Buffer) {
    const { address } = this;
    if (this.#pieces.push(piece) > 1) this.activeAt = address.heardAt = performance.now();
    this.#bodyBytes += piece.length;
    if (this.#bodyBytes <= RESPONSE_BYTES_MAX) return;
    this.fail(notANode(address, this.#head!.status), "not_a_node");
  }

  onComplete() {
    const pieces = this.#pieces;
    const body = pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
    const { address, request } = this;
    const isLarge = body.length > BUNDLED_READ_BYTES_MAX;
    if (this.#fitsBundle && isLarge) address.pool.bundler.noteLargeRead();
    const reply = interpret(address, request, this.#head!, body, performance.now());
    if (!this.#hasOtherId || UNREAD_HEAD.includes(reply.problem!.code)) this.#end(reply);
    else this.fail(wrongResponse(address), "other_request");
  }

  onError(error: Error) {
    const problem = networkProblem(this.address, error, this.connection!.socket);
    this.fail(problem, causeOf(problem));
  }

  #formatHead(firstLines: string, now: number): string {
    const { method, path, body } = this.request;
    const timeoutMs = nodeTimeoutMs(this.deadline - now);
    const lines = `${firstLines}Multiraft-Timeout: ${timeoutMs}\r\n${this.#ownLines}`;
    return formatHead(method, path, lines, body?.length);
  }

  #send(now: number, needsNewConnection = false) {
    const { address: { pool }, secrets: { tls } } = this;
    const head = this.#formatHead(`${this.commonLines}X-Request-Id: ${this.id}\r\n`, now);
    this.#message = { head, body: this.request.body };
    this.connection = needsNewConnection ? pool.open(tls) : pool.take(tls, now);
    this.#exchange = new Exchange(this.connection, this);
  }

  /** Fails the attempt unless the response belongs to the client's cluster. */
  #verifyCluster({ status, headers }: ResponseHead, now: number): boolean {
    const { address, sender: { identity } } = this;
    const clusterId = headers["multiraft-cluster"];
    if (clusterId && !identity.admit(clusterId, now)) {
      const isRefused = status === 421 && !this.#hasOtherId;
      const cause = isRefused ? "refused_by_other_cluster" : "served_by_other_cluster";
      this.fail(wrongCluster(address, clusterId, identity.id!), cause);
    }
    return !this.hasEnded;
  }

  #end(reply: Reply) {
    if (this.#finish()) this.onEnd(reply, this);
  }

  /** Returns false if the attempt has ended before. */
  #finish(): boolean {
    if (this.hasEnded) return false;
    this.hasEnded = true;
    if (this.#fitsBundle) this.address.pool.bundler.leave();
    return true;
  }
}

/**
 * Removes and returns the attempt that must give way to a new one, if `limit` are open. Behind a
 * proxy, all of them may have gone to a frozen node. The oldest stays, because it is the first to
 * finish if the link is merely slow.
 */
export function makeRoom(open: Attempt[], limit: number): Attempt | undefined {
  return open.length >= limit ? open.splice(1, 1)[0] : undefined;
}
