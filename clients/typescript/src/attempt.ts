import { randomBytes } from "node:crypto";
import { type ClientRequest, type IncomingMessage, request as httpRequest } from "node:http";
import type { Address } from "./address";
import type { Credentials, Secrets } from "./credentials";
import type { Problem } from "./errors";
import type { Identity } from "./identity";
import type { Connection } from "./pool";
import {
  interpret, isFromNode, networkProblem, notANode, wrongCluster, wrongResponse,
} from "./problems";
import { headerOf, type Reply, type Request } from "./request";

const RESPONSE_BYTES_MAX = 128 << 20;
const INLINE_BYTES = 1024;
const PIECE_BYTES = 64 << 10;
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

/** The node gets less time than the call has, so that a rejection arrives before the deadline. */
function nodeTimeoutMs(leftMs: number): number {
  const marginMs = Math.max(50, Math.min(leftMs / 10, 500));
  return Math.max(1, Math.floor(Math.max(leftMs - marginMs, leftMs / 2)));
}

/**
 * One HTTP request. It has no timer, and ends with a reply or when its owner closes it. It follows
 * no redirect and uses no proxy of the environment, so the token goes only to its address.
 */
export class Attempt {
  readonly address: Address;
  readonly connection: Connection;
  readonly secrets: Secrets;
  readonly id: string;
  /** When bytes were last sent or received. */
  activeAt: number;
  /** When the operating system accepted the last byte of the request. */
  sentAt = Infinity;
  /** Its owner has reported its silence to the cluster. */
  isSuspected = false;
  readonly #message: ClientRequest;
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
    const { pool, ip: host, endpoint: { target: { port } } } = address;
    this.connection = needsNewConnection ? pool.open(tls) : pool.take(tls, startedAt);
    const { method, path, body } = request;
    const headers = this.#headers(deadline - startedAt);
    const { agent } = this.connection;
    this.#message = httpRequest({ host, port, method, path, headers, agent })
      .on("error", this.#onError)
      .on("finish", () => (this.sentAt = this.activeAt = performance.now()))
      .on("response", (response) => this.#receive(response));
    // Node.js sends a string in one piece with the head, which is cheaper than a second buffer.
    if (body && body.length < INLINE_BYTES) this.#message.end(body.toString("latin1"), "latin1");
    else this.#send(body);
  }

  /** The node may have received the request. */
  get mayHaveArrived(): boolean {
    return this.connection.isEstablished;
  }

  /** Abandons the attempt, and closes its connection. */
  close() {
    if (this.#hasEnded) return;
    this.#hasEnded = true;
    this.#message.destroy();
    this.connection.socket.destroy();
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
    if (request.body) headers["Content-Length"] = String(request.body.length);
    return Object.assign(headers, request.headers);
  }

  /** Writes a large body in pieces, because Node.js reports no progress within one write. */
  #send(rest?: Buffer) {
    if (!rest || rest.length <= PIECE_BYTES) return void this.#message.end(rest);
    this.#message.write(rest.subarray(0, PIECE_BYTES), (error) => {
      if (error || this.#hasEnded) return;
      this.activeAt = performance.now();
      this.#send(rest.subarray(PIECE_BYTES));
    });
  }

  #receive(response: IncomingMessage) {
    const { address, request } = this;
    const { statusCode: status = 0, headers } = response.on("error", this.#onError);
    const now = (this.activeAt = address.heardAt = performance.now());
    const hasOtherId = !request.isProbe && this.#hasOtherId(response);
    const mayBeUnread = status >= 400 && headers.connection?.toLowerCase() === "close";
    if (hasOtherId && !mayBeUnread) return this.#fail(wrongResponse(address));
    if (!request.isProbe && !this.#verifyCluster(response, now, hasOtherId)) return;
    if (request.expects === "stream" && status === 200 && isFromNode(headers)) {
      return this.#end({ address, endedAt: now, status, headers, stream: response });
    }
    const chunks: Buffer[] = [];
    let length = 0;
    response.on("data", (chunk: Buffer) => {
      if (chunks.push(chunk) > 1) this.activeAt = address.heardAt = performance.now();
      if ((length += chunk.length) > RESPONSE_BYTES_MAX) this.#fail(notANode(address, status));
    });
    response.on("end", () => {
      const body = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
      // A node can refuse a request before it has read the body.
      if (!this.#message.writableEnded) this.connection.socket.destroy();
      const reply = interpret(address, request, response, body);
      if (!hasOtherId || UNREAD_HEAD.includes(reply.problem!.code)) this.#end(reply);
      else this.#fail(wrongResponse(address));
    });
  }

  #hasOtherId(response: IncomingMessage): boolean {
    return (headerOf(response, "x-request-id") ?? this.id) !== this.id && !this.address.replacesIds;
  }

  /** Fails the attempt unless the response belongs to the client's cluster. */
  #verifyCluster(response: IncomingMessage, now: number, hasOtherId: boolean): boolean {
    const { address, sender: { identity } } = this;
    const clusterId = headerOf(response, "multiraft-cluster");
    if (clusterId && !identity.admit(clusterId, now)) {
      const isInDoubt = hasOtherId || response.statusCode !== 421;
      this.#fail(wrongCluster(address, clusterId, identity.id!), isInDoubt);
    }
    return !this.#hasEnded;
  }

  readonly #onError = (error: Error) => {
    this.#fail(networkProblem(this.address, error, this.connection.socket));
  };

  #fail(problem: Problem, isInDoubt = this.mayHaveArrived) {
    if (this.#hasEnded) return;
    this.close();
    const endedAt = performance.now();
    this.onEnd({ address: this.address, endedAt, headers: {}, problem, isInDoubt }, this);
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
