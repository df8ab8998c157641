// The address behind the #, which says what is shown: #/keys?prefix=orders%2F

import { type Bytes, percentDecode, percentEncode } from "./bytes";
import { Store } from "./store";

export interface Place {
  screen: string;
  parameters: Record<string, Bytes | undefined>;
}

function currentPlace(): Place {
  const [screen = "", query = ""] = location.hash.replace(/^#\/?/, "").split("?");
  const pairs = query.split("&").map((pair) => pair.split("=").map(percentDecode));
  return { screen, parameters: Object.fromEntries(pairs) as Place["parameters"] };
}

export const place = new Store(currentPlace());
addEventListener("hashchange", () => place.set(currentPlace()));

/** Returns to the first screen, and overwrites the current entry of the tab's history. */
export function forgetPlace(): void {
  history.replaceState(null, "", href(""));
  place.set(currentPlace());
}

export function href(screen: string, parameters: Place["parameters"] = {}): string {
  const query = Object.entries(parameters)
    .flatMap(([name, value]) => (value ? [`${name}=${percentEncode(value)}`] : []));
  return `#/${screen}${query.length > 0 ? "?" : ""}${query.join("&")}`;
}

export function go(screen: string, parameters?: Place["parameters"]): void {
  location.hash = href(screen, parameters);
}
