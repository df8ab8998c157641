// A write in doubt as a text, in the format that clients/README.md specifies for all languages.
import { createHash } from "node:crypto";
import { typeName } from "./arguments";
import { InvalidRequest } from "./errors";
import { hasWrites, operandOf, operationsOf, type TxnBody } from "./operations";
import type { Stamp } from "./request";

export type TxnCall = "put_keep_ttl" | "add" | "max" | "append" | "txn" | "batch" | "transact";

/** Everything from which the request of a write is built, except for its group. */
export interface Write {
  call: "put" | "delete" | "delete_prefix" | "delete_span" | TxnCall;
  key?: Buffer;
  ttl?: number;
  /** An etag, or "absent". */
  condition?: string;
  /** For `delete_span`, this is the end, and `key` is the start. */
  body?: Buffer;
}

export interface Retry {
  write: Write;
  group?: bigint;
  stamp: Stamp;
  credentialsId: string;
}

const FIELDS = [
  /^retry1$/,
  /^(put|delete|delete_prefix|delete_span|put_keep_ttl|add|max|append|txn|batch|transact)$/,
  /^[\w-]{1,128}$/, /^([0-9a-f]{16})?$/, /^([1-9]\d{0,18})?$/, /^[\w-]{1,128}$/, /^[1-9]\d{11,13}$/,
  /^[\w-]*$/, /^([1-9]\d{0,7})?$/, /^([1-9]\d{0,19}|absent)?$/, /^[\w-]*$/,
];

export const deletesMany = ({ call }: Write) => call === "delete_prefix" || call === "delete_span";

/** All other calls are sent as a transaction. */
export const isPlain = (write: Write) =>
  write.call === "put" || write.call === "delete" || deletesMany(write);

export const bodyOf = ({ body }: Write) => JSON.parse(String(body)) as TxnBody;

export const shortHash = (data: string | Buffer) =>
  createHash("sha256").update(data).digest("hex").slice(0, 16);

export function formatRetry({ write, group, stamp, credentialsId }: Retry): string {
  const text = [
    "retry1", write.call, stamp.cluster, credentialsId, group, stamp.key, stamp.time,
    write.key?.toString("base64url"), write.ttl, write.condition, write.body?.toString("base64url"),
  ].join(".");
  return `${text}.${shortHash(text)}`;
}

export function parseRetry(text: string): Retry {
  if (typeof text !== "string") {
    throw new InvalidRequest(
      "bad_retry_text",
      `the retry text must be a string, not ${typeName(text)}; pass the retryText of an ` +
        "OutcomeUnknown error, if it has one, or the text that a retry hook received. The " +
        "outcome of its write is still unknown",
    );
  }
  const fields = text.trim().split(".", FIELDS.length + 2);
  const isIntact = fields.pop() === shortHash(fields.join(".")) && fields.length === FIELDS.length;
  if (isIntact && fields.every((field, i) => FIELDS[i]!.test(field))) {
    const [, call, cluster, credentialsId, group, name, time, key, ttl, condition, body] = fields;
    const write = {
      call: call as Write["call"], key: Buffer.from(key!, "base64url"),
      ttl: Number(ttl) || undefined, condition, body: Buffer.from(body!, "base64url"),
    };
    if (isValid(write)) {
      return {
        write, group: group ? BigInt(group) : undefined,
        stamp: { key: name!, time: time!, cluster: cluster! }, credentialsId: credentialsId!,
      };
    }
  }
  throw new InvalidRequest(
    "bad_retry_text",
    "the retry text is damaged, or from a newer library; pass the whole retryText of an " +
      "OutcomeUnknown error, or the text that a retry hook received. The outcome of its write " +
      "is still unknown",
  );
}

function isValid(write: Write): boolean {
  if (write.call === "delete_span" && write.body!.compare(write.key!) <= 0) return false;
  if (isPlain(write)) return !!write.key?.length; // An empty prefix would delete all keys.
  try {
    const body = bodyOf(write);
    const isSingle = ["add", "max", "append", "put_keep_ttl"].includes(write.call);
    const hasKeys = operationsOf(body).every((op) => Object.keys(op).length === 1 &&
      (op.append?.prefix_base64 ?? operandOf(op)?.key_base64)?.length);
    return hasKeys && hasWrites(body) && (!isSingle || body.then?.length === 1);
  } catch {
    return false; // The body is not a transaction.
  }
}
