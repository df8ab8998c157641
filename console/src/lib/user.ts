// What the user may do. The node decides; this only keeps the page from offering what it refuses.

import { createContext } from "preact";
import { useContext } from "preact/hooks";
import type { Api } from "./api";
import { type Bytes, fromJson } from "./bytes";

const CLUSTER_ROLES = ["monitor", "operator", "admin"];

export class User {
  constructor(readonly identity: Api["Identity"]) {}

  /** True also for a higher role. */
  is(role: "monitor" | "operator" | "admin"): boolean {
    if (role === "monitor" && this.makesBackups()) return true;
    const needed = CLUSTER_ROLES.indexOf(role);
    return this.identity.grants.some((grant) => CLUSTER_ROLES.indexOf(grant.role) >= needed);
  }

  /** The prefixes that the user may use in a group, or in "sharded". */
  prefixes(role: "reader" | "writer", group: string): Bytes[] {
    if (this.is("admin") || (role === "reader" && this.makesBackups())) return [""];
    return this.identity.grants
      .filter((grant) => grant.role === "writer" || grant.role === role)
      .filter((grant) => grant.group === group || grant.group === "*")
      .map((grant) => fromJson(grant.prefix, grant.prefix_base64));
  }

  may(role: "reader" | "writer", group: string, key: Bytes): boolean {
    return this.prefixes(role, group).some((prefix) => key.startsWith(prefix));
  }

  /** The groups that grants name. */
  groups(): string[] {
    if (this.is("admin") || this.makesBackups()) return ["*"];
    return this.identity.grants.flatMap((grant) => grant.group ?? []);
  }

  private makesBackups(): boolean {
    return this.identity.grants.some(({ role }) => role === "backup");
  }
}

export const UserContext = createContext(new User({ user: null, grants: [], security: "strict" }));
export const useUser = () => useContext(UserContext);
