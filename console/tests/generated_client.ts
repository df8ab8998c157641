// A client that knows nothing but the OpenAPI document. tsc checks it against the generated types.

import assert from "node:assert/strict";
import createClient from "openapi-fetch";
import type { paths } from "../generated/openapi";

export async function useCluster(baseUrl: string): Promise<void> {
  const api = createClient<paths>({ baseUrl });
  const path = { key: "paint/colour" };
  const asText = (text?: string) => text;

  const put = await api.PUT("/v1/kv/{key}", {
    params: { path, query: { ttl: 600 }, header: { "If-None-Match": "*" } },
    body: "blue", bodySerializer: asText,
  });
  assert.equal(put.response.status, 204);
  assert.equal((await api.GET("/v1/kv/{key}", { params: { path }, parseAs: "text" })).data, "blue");

  const stale = await api.PUT("/v1/kv/{key}", {
    params: { path, header: { "If-Match": '"1"' } }, body: "green", bodySerializer: asText,
  });
  assert.equal(stale.error?.code, "precondition_failed");
  assert.equal(stale.error?.outcome, "not_applied");

  const page = await api.GET("/v1/kv", { params: { query: { prefix: "paint/", limit: 10 } } });
  assert.deepEqual(page.data?.items?.map(({ key, value }) => [key, value]), [[path.key, "blue"]]);

  const transaction = await api.POST("/v1/txn", {
    params: { header: { "Idempotency-Key": "repaint" } },
    body: {
      compare: [{ key: path.key, etag: page.data?.items?.[0]?.etag }],
      then: [{ put: { key: path.key, value: "red" } }, { get: { key: path.key } }],
    },
  });
  assert.equal(transaction.data?.results[1]?.get?.value, "red");

  const group = await api.GET("/v1/groups/{group}/members", { params: { path: { group: 1 } } });
  assert.deepEqual(group.data?.members.map(({ id, type }) => [id, type]), [[1, "voter"]]);
}
