// Browses keys by their prefixes, like folders.

import { type Bytes, afterPrefix, fromPrintable, printable } from "../lib/bytes";
import { type Fence, overlaps, useFences } from "../lib/fences";
import { type Place, go, href } from "../lib/location";
import { usePoll } from "../lib/poll";
import { useUser } from "../lib/user";
import { ActionButton } from "../parts/action";
import { Card, Empty, Jump, Loaded, Screen } from "../parts/basics";
import { FenceCard } from "../parts/fences";
import { type Entry, SHARDED, list } from "./keyspace";
import { ValueCard, create } from "./value";

const ENTRIES_PER_PAGE = 100;

interface Where {
  group: string;
  prefix: Bytes;
  from?: Bytes;
  selected?: Bytes;
}

function Entries({ entries, where }: { entries: Entry[]; where: Where }) {
  const { group, prefix, from, selected } = where;
  const folderEnd = prefix.lastIndexOf("/") + 1;
  return <ul class="entries mono">{entries.map(({ key, isFolder }) => <li key={key}>
    <a class={isFolder ? "folder" : "key"} aria-current={!isFolder && key === selected}
      href={href("keys", isFolder ? { group, prefix: key } : { group, prefix, from, key })}>
      {printable(key.slice(folderEnd) || key)}
    </a>
  </li>)}</ul>;
}

function Folder({ where }: { where: Where }) {
  const { group, prefix, from = "" } = where;
  const polled = usePoll(() => list(group, prefix, from, ENTRIES_PER_PAGE), 2_000,
    JSON.stringify([group, prefix, from]));
  return <Loaded from={polled}>{({ entries, next }) => <>
    <Entries entries={entries} where={where} />
    {entries.length === 0 && <Empty>
      No keys here yet. Create one, or run{" "}
      <code>multiraftctl {group !== SHARDED && `-g ${group} `}put KEY VALUE</code>.
    </Empty>}
    {(from || next) && <div class="buttons pages">
      {from && <a class="button" href={href("keys", { group, prefix })}>First</a>}
      {next && <a class="button" href={href("keys", { group, prefix, from: next })}>Next</a>}
    </div>}
  </>}</Loaded>;
}

function Path({ group, prefix }: Where) {
  const parts = prefix.match(/[^/]*\/|[^/]+/g) ?? [];
  return <nav class="path" aria-label="Prefix">
    <a href={href("keys", { group })}>
      {group === SHARDED ? "Sharded keyspace" : `Group ${group}`}
    </a>
    {parts.map((part, i) =>
      <a class="mono" href={href("keys", { group, prefix: parts.slice(0, i + 1).join("") })}>
        {printable(part)}
      </a>)}
  </nav>;
}

export function Keys({ parameters }: { parameters: Place["parameters"] }) {
  const user = useUser();
  const groups = user.groups();
  const hasSharded = groups.includes("*") || groups.includes(SHARDED);
  const group = parameters.group ?? (hasSharded ? SHARDED : groups[0] ?? SHARDED);
  const { prefix = "", from, key: selected } = parameters;
  const where = { group, prefix, from, selected };
  const granted = [...new Set(user.prefixes("reader", group))]
    .filter((each) => each.startsWith(prefix)).map((key) => ({ key, isFolder: true }));
  const fences = useFences(group === SHARDED);
  const closesKey = (fence: Fence) => !!selected && overlaps(fence, selected, `${selected}\0`);
  const isInView = (fence: Fence) =>
    overlaps(fence, prefix, afterPrefix(prefix) ?? "") || closesKey(fence);
  return <Screen title="Keys" actions={<>
    {group !== SHARDED && hasSharded && <a class="button" href={href("keys")}>Sharded keyspace</a>}
    <Jump label="Open group number…"
      onEnter={(text) => go("keys", { group: /\d+/.exec(text)?.[0] })} />
    {user.may("writer", group, prefix) &&
      <ActionButton label="Create a key" tone="primary" action={() => create(group, prefix)} />}
  </>}>
    <FenceCard from={fences} only={isInView} />
    <div class={`grid browser ${selected ? "open" : ""}`}>
      <Card>
        <div class="heading">
          <Path {...where} />
          <Jump label="Go to a prefix"
            onEnter={(text) => go("keys", { group, prefix: fromPrintable(text) })} />
        </div>
        {user.may("reader", group, prefix) ? <Folder where={where} />
          : granted.length > 0 ? <Entries entries={granted} where={where} />
          : <Empty>You may not read these keys. Ask an admin for access.</Empty>}
      </Card>
      {selected && user.may("reader", group, selected)
        ? <ValueCard group={group} name={selected} isFenced={!!fences.data?.some(closesKey)} />
        : <Card><Empty>{selected ? "You may not read this key. Ask an admin for access."
          : "Select a key to see its value. Changes appear as they happen."}</Empty></Card>}
    </div>
  </Screen>;
}
