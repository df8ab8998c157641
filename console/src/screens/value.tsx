// The value of one key, and the dialogs that change it.

import { useMemo, useState } from "preact/hooks";
import { type Bytes, fromPrintable, printable, toHex, toText } from "../lib/bytes";
import { guarded } from "../lib/conflict";
import { beginningOf, indentJson, size, time } from "../lib/format";
import { go } from "../lib/location";
import { usePoll } from "../lib/poll";
import { useUser } from "../lib/user";
import { type Action, ActionButton, UNCHANGED, type Values } from "../parts/action";
import { Card, Choice, Empty, Facts, Loaded } from "../parts/basics";
import { KEEP_TTL, type Value, read, write } from "./keyspace";
import { KEY_HINT } from "./range";
import { bytesOf, valueFields } from "./value_editor";

const SHOWN_BYTES_MAX = 64 * 1024;

const ttlOf = ({ ttl }: Values) => ttl?.trim() || undefined;

const about = (group: string, keyOf: (values: Values) => Bytes, opened: Value | null) => ({
  what: "this key",
  opened,
  read: (values: Values) => read(group, keyOf(values)),
  describe: ({ bytes }: Value) =>
    beginningOf(toText(bytes) ?? toHex(bytes.slice(0, SHOWN_BYTES_MAX)), SHOWN_BYTES_MAX),
  isSaved: (present: Value | null, values: Values) => present?.bytes === bytesOf(values),
});

const typedKey = ({ key = "" }: Values) => fromPrintable(key);

export const create = (group: string, prefix: Bytes): Action => ({
  title: "Create a key",
  fields: [
    { name: "key", label: "Key", value: printable(prefix), hint: KEY_HINT }, ...valueFields(),
  ],
  run: guarded<Value, Values>({
    ...about(group, typedKey, null),
    write: async (base, values) => {
      await write(group, typedKey(values), base, bytesOf(values), ttlOf(values));
      go("keys", { group, prefix, key: typedKey(values) });
    },
  }),
});

const edit = (group: string, key: Bytes, value: Value): Action => ({
  title: `Edit ${printable(key)}`,
  verb: "Save",
  fields: valueFields(value),
  run: guarded<Value, Values>({
    ...about(group, () => key, value),
    offers: ["overwrite", "create"],
    write: async (base, values) => {
      const bytes = bytesOf(values);
      const ttl = ttlOf(values);
      const keepsExpiry = ttl === KEEP_TTL || (!ttl && !value.expiresAt);
      if (base === value && bytes === value.bytes && keepsExpiry) return UNCHANGED;
      return write(group, key, base, bytes, ttl);
    },
  }),
});

const remove = (group: string, key: Bytes, value: Value): Action => ({
  title: `Delete ${printable(key)}`,
  plan: [`Its value of ${size(value.bytes.length)} is deleted, unless it has since changed.`],
  confirm: beginningOf(printable(key.split("/").findLast(Boolean) ?? key), 40),
  run: guarded<Value, Values>({
    ...about(group, () => key, value),
    isSaved: (present) => present === null,
    write: (base) => write(group, key, base),
  }),
});

function hexDump(bytes: Bytes): string {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = bytes.slice(at, at + 16);
    lines.push(`${at.toString(16).padStart(6, "0")}  ${toHex(row).padEnd(47)}  ` +
      row.replace(/[^ -~]/g, "."));
  }
  return lines.join("\n");
}

function Contents({ bytes }: { bytes: Bytes }) {
  const forms = useMemo(() => {
    const text = toText(bytes);
    const isShort = bytes.length <= SHOWN_BYTES_MAX;
    return {
      JSON: text !== undefined && isShort && /^\s*[[{]/.test(text) ? indentJson(text) : undefined,
      text: text && beginningOf(text, SHOWN_BYTES_MAX),
      hex: hexDump(bytes.slice(0, SHOWN_BYTES_MAX)),
    };
  }, [bytes]);
  const options = (["JSON", "text", "hex"] as const).filter((name) => forms[name] !== undefined);
  const [chosen, choose] = useState<keyof typeof forms>();
  const form = options.find((name) => name === chosen) ?? options[0] ?? "hex";
  return <>
    <Choice label="Show as" options={options} value={form} onChange={choose} />
    <pre class={form} role="region" aria-label="Value" tabIndex={0}>{forms[form]}</pre>
    {bytes.length > SHOWN_BYTES_MAX && <p class="muted">
      Only the beginning is shown. <code>multiraftctl get</code> prints all of it.
    </p>}
  </>;
}

export function ValueCard(props: { group: string; name: Bytes; isFenced: boolean }) {
  const { group, name, isFenced } = props;
  const polled = usePoll<Value | null>((last) => read(group, name, last), 1_000,
    `${group} ${name}`);
  const value = polled.data;
  const mayChange = useUser().may("writer", group, name) && !isFenced;
  return <Card title={printable(name)} actions={mayChange && value && <>
    <ActionButton label="Edit" action={() => edit(group, name, value)} />
    <ActionButton label="Delete" tone="danger" action={() => remove(group, name, value)} />
  </>}>
    <Loaded from={polled}>{(data) => data === null ? <Empty>There is no such key.</Empty> : <>
      <Facts of={{
        Size: size(data.bytes.length),
        ETag: data.etag,
        Expires: data.expiresAt ? time(data.expiresAt) : "never",
      }} />
      <Contents bytes={data.bytes} />
    </>}</Loaded>
  </Card>;
}
