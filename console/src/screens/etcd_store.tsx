// What is special about a group that speaks the etcd v3 API.

import { type Api, createGroup, get, send } from "../lib/api";
import { conditionsOf, guarded } from "../lib/conflict";
import { count, duration, listOf, size, wholeNumber } from "../lib/format";
import { useUser } from "../lib/user";
import {
  type Action, ActionButton, type Field, UNCHANGED, type Values, summaryOf,
} from "../parts/action";
import { Card, Facts, Notice } from "../parts/basics";

type Settings = Api["Store"];

/** The defaults of etcd. */
const TXN_OPS_DEFAULT = 128;
const REQUEST_BYTES_DEFAULT = 1_572_864;

const limitFields = (now?: Settings): Field[] => [
  { name: "quota_bytes", label: "Quota in bytes", value: String(now?.quota_bytes ?? 2 ** 31) },
  { name: "compact_after_s", label: "Compact after seconds",
    value: String(now?.compact_after_s ?? 0), hint: "0: only its clients compact old revisions." },
  { name: "requests_per_s", label: "Requests per second", value: String(now?.requests_per_s ?? 0),
    hint: "At each node. 0: any number." },
  { name: "max_txn_ops", label: "Operations per transaction",
    value: String(now?.max_txn_ops ?? TXN_OPS_DEFAULT), hint: "Like --max-txn-ops of etcd." },
  { name: "max_request_bytes", label: "Bytes per request",
    value: String(now?.max_request_bytes ?? REQUEST_BYTES_DEFAULT),
    hint: "Like --max-request-bytes of etcd." },
];

const limitsOf = (values: Values) => ({
  quota_bytes: wholeNumber(values.quota_bytes, "The quota"),
  compact_after_s: wholeNumber(values.compact_after_s, "The age for compaction"),
  requests_per_s: wholeNumber(values.requests_per_s, "The number of requests"),
  max_txn_ops: wholeNumber(values.max_txn_ops, "The number of operations"),
  max_request_bytes: wholeNumber(values.max_request_bytes, "The size of a request"),
});

/** A store with chosen request limits needs cluster version 7, so the defaults are left out. */
function firstLimitsOf(values: Values) {
  const { max_txn_ops: operations, max_request_bytes: bytes, ...others } = limitsOf(values);
  return {
    ...others,
    max_txn_ops: operations === TXN_OPS_DEFAULT ? undefined : operations,
    max_request_bytes: bytes === REQUEST_BYTES_DEFAULT ? undefined : bytes,
  };
}

/** `groupFields` ask for the number and the members. */
export const createStore = (groupFields: Field[]): Action => ({
  title: "Create an etcd store",
  plan: ["A store is a group that serves the etcd v3 API on its own port."],
  fields: [
    ...groupFields,
    { name: "port", label: "Port", hint: "Every node that runs with -etcd opens it." },
    ...limitFields(),
    { name: "client_ca", label: "Client CA", lines: 4,
      hint: "A PEM certificate. Required on a secure cluster; otherwise leave it empty." },
  ],
  run: (values) => createGroup({
    id: values.id?.trim() ? wholeNumber(values.id, "The number") : undefined,
    members: listOf(values.members).map((member) => wholeNumber(member, "A node")),
    etcd: {
      port: wholeNumber(values.port, "The port"),
      ...firstLimitsOf(values),
      client_ca: values.client_ca?.trim() ? values.client_ca : undefined,
    },
  }),
});

const changeLimits = (group: Api["Group"], shown: Settings): Action => ({
  title: `Change the limits of store ${group.id}`,
  fields: limitFields(shown),
  run: guarded<Api["Group"], Values>({
    what: `store ${group.id}`,
    opened: group,
    read: () => get(`/v1/groups/${group.id}`),
    describe: ({ etcd }) => summaryOf([{ name: "port", label: "Port", value: String(etcd?.port) },
      ...limitFields(etcd)]),
    offers: ["overwrite"],
    write: async (base, values) => {
      // Overwriting keeps what another operator has done to the limits that this one left alone.
      const limits = limitsOf(values);
      const changed = (Object.keys(limits) as (keyof typeof limits)[])
        .filter((name) => limits[name] !== shown[name]);
      if (changed.length === 0) return UNCHANGED;
      const etcd = Object.fromEntries(changed.map((name) => [name, limits[name]]));
      await send("PATCH", `/v1/groups/${group.id}`,
        { json: { etcd } satisfies Api["GroupChange"], headers: conditionsOf(base) });
    },
  }),
});

/** The same threshold as in the alert MultiraftStoreNearQuota. */
const NEAR_QUOTA_PERCENT = 80;

const usedPercent = (store: Settings) =>
  Math.floor(100 * (store.used_bytes ?? 0) / store.quota_bytes);

/** For the list of groups. Only a node with a replica knows how full a store is. */
export const storeSummary = (store: Settings) => `etcd, port ${store.port}` +
  (store.used_bytes === undefined ? "" : `, ${usedPercent(store)}% full`);

export function StoreCard({ group, store }: { group: Api["Group"]; store: Settings }) {
  return <Card title="etcd store" actions={useUser().is("operator") &&
    <ActionButton label="Change the limits" action={() => changeLimits(group, store)} />}>
    {store.restoring && <Notice tone="bad">The store is closed until its restore ends.</Notice>}
    {usedPercent(store) >= NEAR_QUOTA_PERCENT && <Notice tone="bad">
      This store uses {usedPercent(store)}% of its quota, and refuses puts when it is full. Compact
      its old revisions or raise the quota.
    </Notice>}
    <Facts of={{
      Endpoints: store.endpoints.length === 0 ? "none: start its members with -etcd"
        : store.endpoints.map((url) => <div class="mono">{url}</div>),
      Port: String(store.port),
      Clients: store.client_ca ? "with a certificate from its client CA" : "anybody",
      Revision: store.revision,
      Used: store.used_bytes === undefined
        ? "open the console of a member to see it" : size(store.used_bytes),
      Quota: size(store.quota_bytes),
      "Calls on this node": store.calls === undefined ? undefined : count(store.calls),
      "Refused on this node": store.refusals === undefined ? undefined : count(store.refusals),
      Compaction:
        store.compact_after_s ? `after ${duration(store.compact_after_s * 1000)}` : "by clients",
      "Requests per second": store.requests_per_s ? count(store.requests_per_s) : "no limit",
      "Operations per transaction": count(store.max_txn_ops),
      "Size of a request": size(store.max_request_bytes),
    }} />
  </Card>;
}
