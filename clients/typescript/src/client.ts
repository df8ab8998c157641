import { toInt64 } from "./arguments";
import { Caller } from "./caller";
import { invalid } from "./errors";
import { Held } from "./held";
import { Keyspace } from "./keyspace";
import { Routes } from "./routes";
import { type ClientOptions, resolveSettings } from "./settings";

/**
 * A connection pool for one cluster, with the methods of its sharded keyspace. It fails over
 * between nodes, and retries writes in such a way that none is applied twice.
 */
export class Client extends Keyspace {
  readonly #caller: Caller;
  readonly #held: Held;

  /**
   * Each endpoint is HOST:PORT or a URL. Without endpoints, the client takes them, the credentials
   * and the group from the environment of multiraftctl. It connects when it is first used.
   */
  constructor(endpoints?: string | readonly string[], options: ClientOptions = {}) {
    const settings = resolveSettings(endpoints, options);
    const caller = new Caller(settings);
    const held = new Held();
    super(new Routes(caller, settings.group), held);
    this.#caller = caller;
    this.#held = held;
  }

  /** The keys of an explicit group. They are reached over the client's connections. */
  group(id: number | bigint): Keyspace {
    const group = toInt64("a group id", id);
    if (group < 1) throw invalid("a group id must be at least 1");
    return new Keyspace(new Routes(this.#caller, group), this.#held);
  }

  /** Releases its locks and snapshots, ends its calls, watches and feeds, and disconnects. */
  async close(): Promise<void> {
    await this.#held.close();
    this.#caller.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }
}
