// The keys of a feed, a snapshot or a fence.

import type { Api } from "../lib/api";
import { fromJson, printable } from "../lib/bytes";

export function Span({ of }: { of: Api["Feed"] | Api["ListedSnapshot"] | Api["Fence"] }) {
  const prefix = printable(fromJson(of.prefix, of.prefix_base64));
  const start = printable(fromJson(of.start, of.start_base64));
  const end = printable(fromJson(of.end, of.end_base64));
  if (prefix) return <>prefix <code>{prefix}</code></>;
  if (!start && !end) return <>all keys</>;
  return <>
    {start && <>from <code>{start}</code></>}{start && end && " "}
    {end && <>before <code>{end}</code></>}
  </>;
}
