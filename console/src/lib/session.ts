// One sign-in, and all state that belongs to it. State lives either here or in a component below
// SessionContext, and never in a module, so that nothing is left for the next user of the tab.

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Action, Values } from "../parts/action";
import { forgetPlace } from "./location";
import type { Outdated } from "./poll";
import { Store } from "./store";

/** The token is kept for this tab alone, so that it survives a reload but not the tab. */
const TOKEN = "multiraft-token";

/** Why there is no session. The page is "suspended" while the browser keeps it for Back. */
export type NoSession = "signed_out" | "refused" | "suspended";

export class Session {
  /** Since when the node has not responded; null while it does. */
  readonly silentSince = new Store<number | null>(null);
  /** The HTTP status with which a proxy has last reported that silence; null without a proxy. */
  readonly proxyStatus = new Store<number | null>(null);
  /** Counts the changes that the user has made; each reloads everything at once. */
  readonly changes = new Store(0);
  /** An entry for each poll that has outdated data. The shell marks the screen for it. */
  readonly outdatedPolls = new Store<Outdated[]>([]);
  readonly dialog = new Store<Action | null>(null);
  /** The result of the last action. */
  readonly message = new Store("");
  /** The ids of operations that the user has started, until the user dismisses their results. */
  readonly followed = new Store<string[]>([]);
  /** What was typed into the last dialog that has met a conflict. */
  draft?: { owner: string; values: Values };

  private readonly lifetime = new AbortController();
  /** Aborts the session's requests when it ends. */
  readonly signal = this.lifetime.signal;
  /** Undefined until the node has accepted the credentials. */
  private user?: string | null;

  /** Without a token, the cluster is open or the browser has a client certificate. */
  private constructor(readonly token: string | null) {}

  /** Only the methods of this class change it. */
  static readonly current = new Store<Session | NoSession>("suspended");

  static signIn(token: string | null): void {
    if (token) sessionStorage.setItem(TOKEN, token);
    Session.replaceCurrent(new Session(token));
  }

  /** Starts a session with the tab's token, or without one if the cluster may not need it. */
  static resume(needsToken: boolean): void {
    const token = sessionStorage.getItem(TOKEN);
    Session.replaceCurrent(needsToken && !token ? "signed_out" : new Session(token));
  }

  /** Drops all state except for the tab's token and the address. */
  static suspend(): void {
    Session.replaceCurrent("suspended");
  }

  private static replaceCurrent(next: Session | NoSession): void {
    const last = Session.current.value;
    if (last instanceof Session) last.lifetime.abort();
    Session.current.set(next);
  }

  /** For a poll that has seen a change: the others follow once it has stored its own result. */
  reloadSoon(): void {
    setTimeout(() => this.changes.set(this.changes.value + 1));
  }

  /** Has no effect if this session has already ended. */
  end(reason: "signed_out" | "refused"): void {
    if (this.signal.aborted) return;
    sessionStorage.removeItem(TOKEN);
    // The address may name a key. A link that nobody has seen yet survives a mistyped token.
    if (this.user !== undefined) forgetPlace();
    Session.replaceCurrent(reason);
  }

  /** A browser can present another client certificate at any time, which starts a new session. */
  identify(user: string | null): void {
    if (this.signal.aborted) return;
    if (this.user === undefined) this.user = user;
    if (this.user === user) return;
    forgetPlace();
    Session.signIn(this.token);
  }
}

export const SessionContext = createContext<Session | null>(null);
export const useSession = () => useContext(SessionContext)!;
