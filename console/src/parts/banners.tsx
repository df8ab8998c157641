// What the page says on every screen when the node or the cluster is in trouble.

import { Unreachable, getNodes } from "../lib/api";
import { duration } from "../lib/format";
import { type Outdated, useNow, usePoll } from "../lib/poll";
import { useSession } from "../lib/session";
import { useStore } from "../lib/store";
import { Notice } from "./basics";

function Elapsed({ since }: { since: number }) {
  return <span aria-live="off">{duration(useNow() - since)}</span>;
}

export function OfflineBanner() {
  const { silentSince, proxyStatus } = useSession();
  const since = useStore(silentSince);
  const status = useStore(proxyStatus);
  if (since === null) return null;
  return <Notice tone="bad">
    <strong>This node has not responded for <Elapsed since={since} />.</strong>{" "}
    {status !== null && `A proxy returns HTTP status ${status} in its place. `}
    This page reconnects automatically. Every other node serves the console too.
  </Notice>;
}

export function OutdatedBanner({ polls }: { polls: Outdated[] }) {
  if (polls.length === 0) return null;
  const since = Math.min(...polls.map(({ loadedAt }) => loadedAt));
  const reasons = new Set(polls.map(({ failure }) =>
    (!failure || failure instanceof Unreachable ? "A refresh has not arrived." : failure.message)));
  return <Notice tone="bad">
    <strong>This screen is out of date.</strong> Its data is up to <Elapsed since={since} /> old,
    and may no longer be true. {[...reasons].join(" ")}
  </Notice>;
}

export function NoQuorumBanner() {
  const silent = usePoll(getNodes, 3_000).data?.filter(({ self, last_heard_ms: ms }) =>
    !self && (ms === null || ms > 2_000)) ?? [];
  const ages = silent.flatMap(({ last_heard_ms: ms }) => ms ?? []);
  const ids = silent.map(({ id }) => id);
  return <Notice tone="warn">
    <strong>This node has no contact with a majority.</strong> You see what it knew{" "}
    {ages.length > 0 ? `${duration(Math.min(...ages))} ago` : "last"}, and the cluster cannot be
    changed. {ids.length > 0 && <>
      Start or reconnect the unreachable nodes: {ids.join(", ")}. If they are permanently lost,
      see{" "}
      <code>multiraftctl unsafe recover --help</code>.
    </>}
  </Notice>;
}
