import * as http from "node:http";
import * as https from "node:https";
import type { TLSSocket } from "node:tls";
import type { Endpoint } from "./cluster";
import {
  Compacted, ConditionFailed, Forbidden, InvalidRequest, type Problem, Unauthenticated, Unavailable,
  unavailable,
} from "./errors";
import type { Settings } from "./settings";
import { onAbort } from "./waiting";

const RESPONSE_BYTES_MAX = 128 << 20;

const KINDS: Record<number, Problem["kind"]> = {
  401: Unauthenticated, 403: Forbidden, 408: Unavailable, 410: Compacted, 412: ConditionFailed,
  421: Unavailable, 429: Unavailable,
};

export interface Request {
  method: string;
  path: string;
  headers: Record<string, string>;
  body?: Buffer;
  /** How the body of a successful response is returned, if not as bytes. */
  expects?: "json" | "stream";
  /** The request gets an idempotency key. */
  isWrite?: boolean;
  /** The token is not sent. */
  isAnonymous?: boolean;
}

/** What ends a call early. The deadline is a time of `performance.now()`. */
export interface Limits {
  signal?: AbortSignal;
  deadline?: number;
  /** The call renews a lock, so it must not wait behind those of the application. */
  isRenewal?: boolean;
}

/** The result of sending a request to one endpoint. */
export interface Attempt {
  endpoint: Endpoint;
  /** Undefined unless a node has responded. */
  status?: number;
  headers: http.IncomingHttpHeaders;
  body?: Buffer;
  json?: unknown;
  stream?: http.IncomingMessage;
  problem?: Problem;
  /** The request may have been applied although it has failed. */
  isInDoubt?: boolean;
}

/**
 * Sends single attempts. It follows no redirect and uses no proxy of the environment, so the token
 * goes only to the endpoint that the caller has chosen.
 */
export class Transport {
  readonly #agent: http.Agent;
  readonly #module: typeof http | typeof https;
  readonly #authorization?: string;

  constructor({ tls, token }: Settings) {
    this.#module = tls ? https : http;
    this.#agent = tls
      ? new https.Agent({ keepAlive: true, secureContext: tls, rejectUnauthorized: true })
      : new http.Agent({ keepAlive: true });
    this.#authorization = token && `Bearer ${token}`;
  }

  /** Closes all connections, including those in use. */
  close() {
    this.#agent.destroy();
  }

  closeIdle() {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }

  /** Gives up after `silenceMs` without data. */
  send(endpoint: Endpoint, request: Request, silenceMs: number, limits: Limits): Promise<Attempt> {
    const { signal, deadline = Infinity } = limits;
    const { method, path, headers } = request;
    const { host, port } = endpoint;
    return new Promise((resolve) => {
      const agent = this.#agent;
      const message = this.#module.request({ host, port, method, path, headers, agent });
      if (this.#authorization && !request.isAnonymous) {
        message.setHeader("Authorization", this.#authorization);
      }
      let isConnected = message.reusedSocket;
      if (!isConnected) {
        message.once("socket", (socket) => {
          isConnected = !socket.connecting && !socket.destroyed;
          const event = this.#module === https ? "secureConnect" : "connect";
          socket.once(event, () => (isConnected = true));
        });
      }
      let unsubscribe: (() => void) | undefined;
      const finish = (attempt: Attempt) => {
        clearTimeout(timer);
        unsubscribe?.();
        resolve(attempt);
      };
      const fail = (problem: Problem) => {
        finish({ endpoint, headers: {}, problem, isInDoubt: isConnected });
        message.destroy();
      };
      const giveUp = () => {
        fail(unavailable("no_response", `${endpoint.name} did not respond in time`));
      };
      const onError = (error: Error) => fail(networkProblem(endpoint, error, message));
      const chunks: Buffer[] = [];
      let length = 0;
      const startTimer = (lengthBefore: number): NodeJS.Timeout => {
        const leftMs = Math.max(deadline - performance.now(), 0);
        return setTimeout(() => {
          if (length > lengthBefore && leftMs > silenceMs) timer = startTimer(length);
          else giveUp();
        }, Math.ceil(Math.min(silenceMs, leftMs)));
      };
      let timer = startTimer(0);
      message.on("error", onError).on("response", (response) => {
        const { statusCode: status = 0, headers } = response.on("error", onError);
        if (request.expects === "stream" && status === 200 && isFromNode(headers)) {
          return finish({ endpoint, status, headers, stream: response });
        }
        response.on("data", (chunk: Buffer) => {
          chunks.push(chunk);
          if ((length += chunk.length) > RESPONSE_BYTES_MAX) fail(notANode(endpoint, status));
        });
        response.on("end", () => {
          const body = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
          finish(interpret(endpoint, request, response, body));
        });
      });
      message.end(request.body);
      if (signal) unsubscribe = onAbort([signal], giveUp);
    });
  }
}

const isFromNode = (headers: http.IncomingHttpHeaders) => "multiraft-served-by" in headers;

function parseJson(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString());
  } catch {
    return undefined;
  }
}

/** Believes only a node. The page of a proxy says nothing about a key or a write. */
function interpret(
  endpoint: Endpoint,
  { expects }: Request,
  { statusCode: status = 0, headers }: http.IncomingMessage,
  body: Buffer,
): Attempt {
  if (isFromNode(headers) && status < 300) {
    const json = expects === "json" ? parseJson(body) : undefined;
    if (json || !expects) return { endpoint, status, headers, body, json };
  }
  const isProblem = headers["content-type"]?.startsWith("application/problem+json");
  const document = isProblem && isFromNode(headers) ? parseJson(body) : undefined;
  const { code, detail = "", outcome, request_id } = (document ?? {}) as Record<string, string>;
  if (!code) return { endpoint, headers, problem: notANode(endpoint, status), isInDoubt: true };
  const kind = KINDS[status] ?? (status >= 400 && status < 500 ? InvalidRequest : Unavailable);
  // A request that is refused before it is routed has no outcome.
  const isInDoubt = outcome ? outcome !== "not_applied" : status >= 500 && status !== 503;
  const problem = { kind, code, detail, requestId: request_id };
  return { endpoint, status, headers, problem, isInDoubt };
}

function notANode({ name }: Endpoint, status: number): Problem {
  const detail = `${name} returned HTTP status ${status}, but not the response of a node`;
  return unavailable("not_a_node", `${detail}; check the address and any proxy`);
}

function networkProblem(to: Endpoint, error: Error, message: http.ClientRequest): Problem {
  const { code = "", syscall } = error as NodeJS.ErrnoException;
  // The error is not kept as the cause, because it may hold received bytes that echo the token.
  const explain = (kind: string, advice: string) =>
    unavailable(kind, `${to.name}: ${advice}: ${error.message.trim() || code}`);
  if (syscall === "connect" || syscall === "getaddrinfo" || error instanceof AggregateError) {
    return explain("unreachable", "cannot connect; check the address and that the node is running");
  }
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return explain("tls", "the certificate does not name this address; add it to -tls_names");
  }
  if ((message.socket as TLSSocket | null)?.authorizationError) {
    return explain("tls", "cannot verify the certificate; the CA must be the cluster's ca.crt");
  }
  if (code.includes("_ALERT_")) {
    return explain("tls", "the node refused the TLS connection; check the client certificate");
  }
  if (code === "EPROTO" || code.startsWith("ERR_SSL_")) {
    return explain("tls", "the server may not use TLS, which a token, a CA or https:// selects");
  }
  return explain("connection_lost", "the connection broke");
}
