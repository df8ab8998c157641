import { randomBytes } from "node:crypto";
import type { Address } from "./address";
import type { Credentials, Secrets } from "./credentials";
import type { Problem } from "./errors";
import { Exchange, type ExchangeOwner } from "./exchange";
import { formatHead, type ResponseHead } from "./http";
import type { Identity } from "./identity";
import { type Cause, nodeTimeoutMs } from "./policy";
import type { Connection } from "./pool";
import {
  interpret, isFromNode, networkProblem, notANode, wrongCluster, wrongResponse,
} from "./problems";
import type { Reply, Request } from "./request";

const RESPONSE_BYTES_MAX = 128 << 20;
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

  constructor(readonly credentials: Credentials, readonly identity: Identity) {}

  newId(): string {
    return this.#idPrefix + (this.#attempts++).toString(36);
  }
}

export interface Route {
  address: Address;
  needsNewConnection?: boolean;
}

/**
 * One HTTP request. It has no timer, and ends with a reply or when its owner closes it. It follows
 * no redirect and uses no proxy of the environment, so the token goes only to its address.
 */
export class Attempt implements ExchangeOwner {
  readonly address: Address;
  readonly connection: Connection;
  readonly secrets: Secrets;
  readonly id: string;
  /** When bytes were last sent or received. */
  activeAt: number;
  /** When the operating system accepted the last byte of the request. */
  sentAt = Infinity;
  /** The start of the last silence that its owner has reported to the cluster. */
  suspectedSince = -Infinity;
  readonly #exchange: Exchange;
  #head?: ResponseHead;
  readonly #pieces: Buffer[] = [];
  #bodyBytes = 0;
  #hasOtherId = false;
  #hasEnded = false;

  /** `onEnd` is not called before the constructor returns, nor after `close`. */
  constructor(
    private readonly sender: Sender,
    { address, needsNewConnection }: Route,
    private readonly request: Request,
    readonly startedAt: number,
    deadline: number,
    private readonly onEnd: (reply: Reply, attempt: Attempt) => void,
  ) {
    this.address = address;
    this.activeAt = startedAt;
    this.id = sender.newId();
    const { tls } = (this.secrets = sender.credentials.current(startedAt));
    const { method, path, body } = request;
    const head = formatHead(method, path, this.#headers(deadline - startedAt), body?.length);
    const { pool } = address;
    this.connection = needsNewConnection ? pool.open(tls) : pool.take(tls, startedAt);
    this.#exchange = new Exchange(this.connection, head, body, this);
  }

  /** The node may have received the request. */
  get mayHaveArrived(): boolean {
    return this.connection.isEstablished;
  }

  /** Abandons the attempt, and closes its connection. */
  close() {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#exchange.close();
    // A complete response may belong to another request, and then so would the next one.
    this.connection.socket.destroy();
  }

  onSent(isLast: boolean) {
    this.activeAt = performance.now();
    if (isLast) this.sentAt = this.activeAt;
  }

  onHead(head: ResponseHead) {
    const { address, request, id } = this;
    const { status, headers } = (this.#head = head);
    const now = (this.activeAt = address.heardAt = performance.now());
    const checksId = !request.isProbe && !address.replacesIds;
    this.#hasOtherId = checksId && (headers["x-request-id"] ?? id) !== id;
    const mayBeUnread = status >= 400 && headers.connection?.toLowerCase() === "close";
    if (this.#hasOtherId && !mayBeUnread) {
      return this.#fail(wrongResponse(address), "other_request");
    }
    if (!request.isProbe && !this.#verifyCluster(head, now)) return;
    if (request.expects === "stream" && status === 200 && isFromNode(headers)) {
      this.#end({ address, endedAt: now, status, headers, stream: this.#exchange.streamBody() });
    }
  }

  onBody(piece: Buffer) {
    const { address } = this;
    if (this.#pieces.push(piece) > 1) this.activeAt = address.heardAt = performance.now();
    this.#bodyBytes += piece.length;
    if (this.#bodyBytes <= RESPONSE_BYTES_MAX) return;
    this.#fail(notANode(address, this.#head!.status), "not_a_node");
  }

  onComplete() {
    const pieces = this.#pieces;
    const body = pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces);
    const reply = interpret(this.address, this.request, this.#head!, body);
    if (!this.#hasOtherId || UNREAD_HEAD.includes(reply.problem!.code)) this.#end(reply);
    else this.#fail(wrongResponse(this.address), "other_request");
  }

  onError(error: Error) {
    const problem = networkProblem(this.address, error, this.connection.socket);
    this.#fail(problem, problem.code === "connection_lost" ? "broken" : "unreachable");
  }

  #headers(leftMs: number): Record<string, string> {
    const { request, address: { name }, secrets: { authorization, tls } } = this;
    const defaultPort = tls ? ":443" : ":80";
    const headers: Record<string, string> = {
      "Host": name.endsWith(defaultPort) ? name.slice(0, -defaultPort.length) : name,
      "X-Request-Id": this.id,
      "Multiraft-Timeout": String(nodeTimeoutMs(leftMs)),
      "Multiraft-Leader-Wait": LEADER_WAIT_MS,
    };
    const clusterId = this.sender.identity.id;
    if (clusterId && !request.isProbe) headers["Multiraft-Cluster"] = clusterId;
    if (authorization && !request.isAnonymous) headers["Authorization"] = authorization;
    return Object.assign(headers, request.headers);
  }

  /** Fails the attempt unless the response belongs to the client's cluster. */
  #verifyCluster({ status, headers }: ResponseHead, now: number): boolean {
    const { address, sender: { identity } } = this;
    const clusterId = headers["multiraft-cluster"];
    if (clusterId && !identity.admit(clusterId, now)) {
      const isRefused = status === 421 && !this.#hasOtherId;
      const cause = isRefused ? "refused_by_other_cluster" : "served_by_other_cluster";
      this.#fail(wrongCluster(address, clusterId, identity.id!), cause);
    }
    return !this.#hasEnded;
  }

  #fail(problem: Problem, cause: Cause) {
    if (this.#hasEnded) return;
    const failure = { cause, wasSent: this.mayHaveArrived };
    this.close();
    const endedAt = performance.now();
    this.onEnd({ address: this.address, endedAt, headers: {}, problem, failure }, this);
  }

  #end(reply: Reply) {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.onEnd(reply, this);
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
