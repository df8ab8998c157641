// The keys that nodes have reported as locked by others. clients/README.md has the rule.
import { operandOf, type Operation, type TxnBody } from "./operations";

const KEYS_MAX = 64;
const MEMORY_MS = 60_000;

export class ContestedKeys {
  /** By the key in base64. The oldest is the first. */
  readonly #told = new Map<string, { era: number; at: number }>();

  /** Remembers the key of the operation that the response to a transaction names, if any. */
  learn(body: TxnBody, index: number, era: number, now: number) {
    const operation = body.then?.[index];
    const key = operation && operandOf(operation)?.key_base64;
    if (!key) return;
    for (const each of body.then ?? []) this.#told.delete(operandOf(each)?.key_base64 ?? "");
    this.#told.set(key, { era, at: now });
    if (this.#told.size > KEYS_MAX) this.#told.delete(this.#told.keys().next().value!);
  }

  /** Returns the transaction with a mark on each write of a remembered key. */
  marked(body: TxnBody, era: number, now: number): TxnBody {
    if (this.#told.size === 0) return body;
    const mark = (operation: Operation): Operation => {
      const operand = operandOf(operation);
      const told = operand && !operation.get && this.#told.get(operand.key_base64);
      if (!told || told.era !== era || now - told.at >= MEMORY_MS) return operation;
      this.#told.delete(operand.key_base64);
      this.#told.set(operand.key_base64, { era, at: now });
      return { [Object.keys(operation)[0]!]: { ...operand, contested: true } };
    };
    return { ...body, then: body.then?.map(mark), else: body.else?.map(mark) };
  }
}
