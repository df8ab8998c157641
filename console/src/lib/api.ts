// Requests to the node that has served this page.

import type { components } from "../../generated/openapi";
import { Session } from "./session";

export type Api = components["schemas"];

const READ_TIMEOUT_MS = 12_000;

export class Failure extends Error {
  /** Without a problem, the failure does not come from the node. */
  constructor(message: string, readonly problem?: Api["Problem"]) {
    super(message);
  }
}

/** The node cannot be reached. One banner says so for the whole page. */
export class Unreachable extends Failure {}

export function failureOf(error: unknown): Failure {
  return error instanceof Failure ? error : new Failure(String(error));
}

export type Query = Record<string, string | number | boolean | undefined>;

export interface Options {
  query?: Query;
  json?: unknown;
  body?: BodyInit;
  headers?: Record<string, string>;
}

function urlOf(path: string, query: Query = {}): URL {
  // Relative to the page, which a proxy may serve below a path of its own.
  const url = new URL(`..${path}`, location.href);
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) url.searchParams.set(name, String(value));
  }
  // A page cannot follow a redirect to another node.
  if (path.startsWith("/v1/groups/")) url.searchParams.set("forward", "1");
  return url;
}

function unanswered(session: Session, method: string, status: number | null = null): Failure {
  const { silentSince, proxyStatus } = session;
  silentSince.set(silentSince.value ?? Date.now());
  proxyStatus.set(status);
  const cause = status === null ? "" : `: a proxy has returned HTTP status ${status}`;
  const doubt = method === "GET" ? "" : " The request may have been applied.";
  return new Unreachable(`The node is not responding${cause}.${doubt}`);
}

const PROXY_ADVICE: Record<number, string> = {
  200: "It may be a sign-in page: reload this page.",
  401: "It asks for a password, which cannot be combined with a token, because both use the " +
    "Authorization header.",
  413: "Raise its limit for request bodies (in nginx, client_max_body_size).",
  414: "Raise its limit for URLs (in nginx, large_client_header_buffers).",
};

function failureOfProxy(session: Session, method: string, status: number): Failure {
  if (status >= 500) return unanswered(session, method, status);
  return new Failure(`A proxy has returned HTTP status ${status} in place of the node. ` +
    (PROXY_ADVICE[status] ?? "Check its configuration."));
}

/** Undefined unless a node has sent this error. */
async function problemOf(response: Response): Promise<Api["Problem"] | undefined> {
  if (!response.headers.get("Content-Type")?.includes("problem+json")) return undefined;
  const problem = (await response.json().catch(() => null)) as Api["Problem"] | null;
  return problem?.code ? problem : undefined;
}

/**
 * Returns a successful response, and throws a Failure for any other. The request belongs to the
 * current session, and fails when that ends, so its caller cannot continue as the next user.
 */
export async function send(method: string, path: string, options: Options = {}) {
  const session = Session.current.value;
  if (!(session instanceof Session)) throw new Failure("You are not signed in.");
  const headers = new Headers(options.headers);
  if (session.token) headers.set("Authorization", `Bearer ${session.token}`);
  if (options.json !== undefined) headers.set("Content-Type", "application/json");
  const body = options.json === undefined ? options.body : JSON.stringify(options.json);
  const signal = method === "GET"
    ? AbortSignal.any([session.signal, AbortSignal.timeout(READ_TIMEOUT_MS)]) : session.signal;
  let response: Response;
  try {
    response = await fetch(urlOf(path, options.query), {
      method, headers, body, signal, cache: "no-store", redirect: "manual",
    });
  } catch {
    throw unanswered(session, method);
  }
  if (response.type === "opaqueredirect") {
    throw new Failure("The request was redirected. If a proxy wants you to sign in, reload this " +
      "page. Otherwise open the console of the group's leader.");
  }
  // The API sends no web pages, and all of its errors are problem documents.
  if (response.ok && !response.headers.get("Content-Type")?.startsWith("text/html")) {
    session.silentSince.set(null);
    return response;
  }
  const problem = await problemOf(response);
  if (!problem) throw failureOfProxy(session, method, response.status);
  session.silentSince.set(null);
  if (problem.status === 401) session.end("refused");
  const doubt = problem.outcome === "unknown" ? " The request may have been applied." : "";
  throw new Failure(`${problem.title}: ${problem.detail}.${doubt}`, problem);
}

export async function get<T>(path: string, query?: Query): Promise<T> {
  return (await send("GET", path, { query })).json() as Promise<T>;
}

/** All pages of a list. */
export async function getAll<Page extends { next_page_token?: string }>(path: string) {
  const pages: Page[] = [];
  do {
    pages.push(await get<Page>(path, { limit: 10_000, page_token: pages.at(-1)?.next_page_token }));
  } while (pages.at(-1)?.next_page_token);
  return pages;
}

export async function getNodes(): Promise<Api["Node"][]> {
  return (await getAll<Api["Nodes"]>("/v1/nodes")).flatMap((page) => page.nodes);
}

const FOLLOWED_OPERATIONS_MAX = 5;

/** Starts a change that may take long. Returns what to tell the user if it is not over yet. */
export async function change(
  method: string, path: string, json?: unknown, headers?: Options["headers"],
) {
  return follow(await send(method, path, { json, headers, query: { wait: "3s" } }));
}

/** Like change(). The node also accepts a group that exists already with the same settings. */
export async function createGroup(json: Api["NewGroup"]) {
  const response = await send("POST", "/v1/groups", { json, query: { wait: "3s" } });
  if (response.status !== 200) return follow(response);
  return `Group ${json.id} already exists, so nothing was created.`;
}

/** If the change goes on as an operation, the page shows that until it has a result. */
async function follow(response: Response) {
  if (response.status !== 202) return undefined;
  const session = Session.current.value;
  const { operation } = (await response.json()) as Api["OperationReference"];
  if (!operation) return "The change continues.";
  if (session instanceof Session) {
    const others = session.followed.value.filter((id) => id !== operation);
    session.followed.set([...others, operation].slice(-FOLLOWED_OPERATIONS_MAX));
  }
  return `The change continues as operation ${operation}.`;
}
