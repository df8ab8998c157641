// A mock node with the routes of snapshots and feeds.
import { refuse, startNode } from "./mock_node.mjs";

export const TIME = "2031-01-31T12:00:00.250Z";

export const json = (value) => (response) => response.end(JSON.stringify(value));
export const noContent = (response) => response.writeHead(204).end();
export const refusal = (status, code) => (response) => refuse(response, status, code);
export const put = (key, more) =>
  `event: put\ndata: ${JSON.stringify({ key, value: "v", etag: "1", ...more })}\n\n`;
export const progress = (id) => `id: ${id}\nevent: progress\ndata: {}\n\n`;
export const checkpoint = (id) => `id: ${id}\nevent: checkpoint\ndata: {"time":"${TIME}"}\n\n`;

/** Passes each request to the next handler, and all remaining ones to the last. */
export const inTurn = (...handlers) => (response, call) =>
  (handlers.length > 1 ? handlers.shift() : handlers[0])(response, call);

/** The keys p/a and p/b, on two pages. */
export function listing(response, { query }) {
  const page = query.has("page_token")
    ? { items: [{ key: "p/b", value: "2", etag: "2" }] }
    : { items: [{ key: "p/a", value: "1", etag: "1" }], next_page_token: "next" };
  json(page)(response);
}

/** `routes` replaces handlers, and can be changed later. `node.calls(route)` lists its requests. */
export async function startHistoryNode(t, routes = {}) {
  const calls = [];
  routes = {
    "GET /v1/feeds/shop": json({ prefix: "p/", start: "p/", end: "p0", compact: false }),
    "POST /v1/feeds/shop/restart": noContent,
    "POST /v1/feeds/shop/ack": noContent,
    "POST /v1/snapshots": json({ id: "s1", position: "h:0", time: TIME }),
    "PATCH /v1/snapshots/s1": noContent,
    "DELETE /v1/snapshots/s1": noContent,
    "GET /v1/kv": listing,
    "POST /v1/feeds/shop/read": (response) => response.write(checkpoint("h:0")),
    ...routes,
  };
  async function handle(response, request) {
    const { pathname, searchParams: query } = new URL(request.url, "http://node");
    const text = Buffer.concat(await request.toArray().catch(() => [])).toString();
    const route = `${request.method} ${pathname}`;
    const call = { route, query, headers: request.headers, body: text && JSON.parse(text) };
    calls.push(call);
    (routes[route] ?? refusal(404, "no_such_path"))(response, call);
  }
  return Object.assign(await startNode(t, { handle }), {
    routes,
    calls: (wanted) => calls.filter(({ route }) => !wanted || route === wanted),
  });
}

/** Describes each of the next events in a few words. */
export async function take(events, count) {
  const taken = [];
  while (taken.length < count) {
    const { type, key, position } = (await events.next()).value;
    taken.push([type, key ?? position].filter(Boolean).join(" "));
  }
  return taken;
}
