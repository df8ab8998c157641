// Turns responses and network errors into results and problems.
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import type { Address } from "./address";
import { OutcomeUnknown, type Problem, unavailable } from "./errors";
import { EncodedResponse, type ResponseHead, type ResponseHeaders } from "./http";
import { type Cause, errorKind } from "./policy";
import type { Reply, Request } from "./request";

export const isFromNode = (headers: ResponseHeaders) => "multiraft-served-by" in headers;

function parseJson(body: Buffer): unknown {
  try {
    return JSON.parse(body.toString());
  } catch {
    return undefined;
  }
}

/** Believes only a node. The page of a proxy says nothing about a key or a write. */
export function interpret(
  address: Address,
  { expects }: Request,
  { status, headers }: ResponseHead,
  body: Buffer,
  endedAt: number,
): Reply {
  if (isFromNode(headers) && status < 300) {
    const json = expects === "json" ? parseJson(body) : undefined;
    if (json || !expects) return { address, endedAt, status, headers, body, json };
  }
  const isProblem = headers["content-type"]?.startsWith("application/problem+json");
  const document = isProblem && isFromNode(headers) ? parseJson(body) : undefined;
  const { code, detail = "", outcome, request_id } = (document ?? {}) as Record<string, string>;
  if (!code) {
    const failure = { cause: "not_a_node", wasSent: true } as const;
    return { address, endedAt, headers, problem: notANode(address, status), failure };
  }
  const problem = { kind: errorKind(status, code), code, detail, requestId: request_id };
  return { address, endedAt, status, headers, problem, outcome };
}

export function notANode({ name }: Address, status: number): Problem {
  const detail = `${name} returned HTTP status ${status}, but not the response of a node`;
  return unavailable("not_a_node", `${detail}; check the address and any proxy`);
}

export function noResponse({ name }: Address): Problem {
  const detail = `${name} did not respond in time; check the node and the network`;
  return unavailable("no_response", detail);
}

export function wrongResponse({ name }: Address): Problem {
  const detail = `${name} returned the response to another request; check any proxy`;
  return unavailable("connection_lost", detail);
}

export function wrongCluster({ name }: Address, found: string, expected: string): Problem {
  const detail = `${name} belongs to cluster ${found}, not to cluster ${expected}`;
  return unavailable("wrong_cluster", `${detail}; check the endpoints`);
}

export const TOO_OLD = unavailable(
  "upgrade_needed",
  "the cluster is older than release 0.5.0 (cluster version 6), or too old for this call; " +
    "upgrade the cluster, or use the library of its release",
);

/** Every supported node knows all routes and fields that the client sends. */
export function tooOldIfUnknown(problem: Problem): Problem {
  const { code, detail, kind, requestId } = problem;
  const isUnknown = code === "no_such_path" || code === "method_not_allowed" ||
    (code === "bad_request" && detail.includes("unknown field"));
  // An earlier attempt of a write may have reached another node.
  return isUnknown && kind !== OutcomeUnknown ? { ...TOO_OLD, requestId } : problem;
}

/** Takes a result of `networkProblem`. */
export const causeOf = ({ code }: Problem): Cause =>
  code === "connection_lost" || code === "encoded_response" ? "broken" : "unreachable";

export function networkProblem({ name }: Address, error: Error, socket: Socket): Problem {
  const { code = "", syscall } = error as NodeJS.ErrnoException;
  // The error is not kept as the cause, because it may hold received bytes that echo the token.
  const explain = (kind: string, advice: string) =>
    unavailable(kind, `${name}: ${advice}: ${error.message.trim() || code}`);
  if (error instanceof EncodedResponse) {
    const advice = "turn off compression in the proxy, which ignores Accept-Encoding: identity";
    return unavailable("encoded_response", `${name}: ${error.message}; ${advice}`);
  }
  if (syscall === "connect") {
    return explain("unreachable", "cannot connect; check the address and that the node is running");
  }
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return explain("tls", "the certificate does not name this address; add it to -tls_names");
  }
  if ((socket as TLSSocket).authorizationError) {
    return explain("tls", "cannot verify the certificate; the CA must be the cluster's ca.crt");
  }
  if (code.includes("_ALERT_")) {
    return explain("tls", "the node refused the TLS connection; check the client certificate");
  }
  if (code === "EPROTO" || code.startsWith("ERR_SSL_")) {
    return explain("tls", "the server may not use TLS, which a token, a CA or https:// selects");
  }
  return explain("connection_lost", "the connection broke; check the node and the network");
}
