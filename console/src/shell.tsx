// The frame around all screens: navigation, the state of the cluster, and who is signed in.

import type { ComponentChildren } from "preact";
import { useLayoutEffect } from "preact/hooks";
import { type Api, get } from "./lib/api";
import { place } from "./lib/location";
import { OutdatedContext, type Polled, usePoll } from "./lib/poll";
import { useSession } from "./lib/session";
import { useStore } from "./lib/store";
import { useUser } from "./lib/user";
import { lacksMajority } from "./lib/zones";
import { Actions } from "./parts/action";
import { FollowedOperations } from "./parts/activity";
import { NoQuorumBanner, OfflineBanner, OutdatedBanner } from "./parts/banners";
import { Badge, Card, Empty, Screen } from "./parts/basics";
import { Backups } from "./screens/backups";
import { Feeds } from "./screens/feeds";
import { GroupScreen } from "./screens/group";
import { Groups } from "./screens/groups";
import { Keys } from "./screens/keys";
import { Nodes } from "./screens/nodes";
import { Operations } from "./screens/operations";
import { Overview } from "./screens/overview";
import { Ranges } from "./screens/ranges";
import { Snapshots } from "./screens/snapshots";
import { Users } from "./screens/users";

interface Page {
  name: string;
  title: string;
  /** A path on a square of 24. */
  icon: string;
  isAllowed: boolean;
  show: () => ComponentChildren;
}

/**
 * The badge, the banner about the majority and the overview all follow this one poll, so they
 * cannot disagree. Its verdict ends as soon as any request finds the node gone.
 */
function useHealth(monitors: boolean, isOffline: boolean): Polled<Api["Health"]> {
  const health = usePoll(async () => (monitors ? get<Api["Health"]>("/v1/health") : undefined),
    3_000, `${monitors}`);
  if (!isOffline || !health.data || health.outdated) return health;
  return { ...health, outdated: { loadedAt: health.loadedAt! } };
}

export function Shell() {
  const session = useSession();
  const user = useUser();
  const { screen, parameters } = useStore(place);
  const isOffline = useStore(session.silentSince) !== null;
  const monitors = user.is("monitor");
  const outdated = useStore(session.outdatedPolls);
  const cluster = usePoll(
    async () => (monitors ? get<Api["Cluster"]>("/v1/cluster") : undefined), 10_000, `${monitors}`,
  ).data;
  const health = useHealth(monitors, isOffline);

  const allPages = [
    { name: "", title: "Overview", isAllowed: monitors, icon: "M3 12h4l3-8 4 16 3-8h4",
      show: () => <Overview health={health} /> },
    { name: "nodes", title: "Nodes", isAllowed: monitors,
      icon: "M4 4h16v6H4zM4 14h16v6H4zM8 7h.010M8 17h.010",
      show: () => <Nodes health={health.data} /> },
    { name: "ranges", title: "Ranges", isAllowed: monitors,
      icon: "M3 5h18v14H3zM9 5v14M15 5v14M3 12h18",
      show: () => <Ranges parameters={parameters} health={health.data} /> },
    { name: "groups", title: "Groups", isAllowed: monitors,
      icon: "M12 3l9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5",
      show: () => (parameters.id ? <GroupScreen id={parameters.id} />
        : <Groups health={health.data} />) },
    { name: "keys", title: "Keys", isAllowed: user.groups().length > 0,
      icon: "M11 13l9-9M17 7l3 3M12 16a4 4 0 1 1-8 0 4 4 0 0 1 8 0",
      show: () => <Keys parameters={parameters} /> },
    { name: "feeds", title: "Feeds", isAllowed: monitors,
      icon: "M5 19h.010M5 12a7 7 0 0 1 7 7M5 5a14 14 0 0 1 14 14", show: () => <Feeds /> },
    { name: "snapshots", title: "Snapshots", isAllowed: monitors,
      icon: "M3 8h4l2-3h6l2 3h4v11H3zM15 13a3 3 0 1 1-6 0 3 3 0 0 1 6 0",
      show: () => <Snapshots health={health.data} /> },
    { name: "backups", title: "Backups", isAllowed: monitors,
      icon: "M3 4h18v5H3zM5 9v11h14V9M10 13h4", show: () => <Backups /> },
    { name: "operations", title: "Operations", isAllowed: monitors,
      icon: "M12 7v5l3 2M21 12a9 9 0 1 1-18 0 9 9 0 0 1 18 0", show: () => <Operations /> },
    { name: "users", title: "Users", isAllowed: user.is("admin"),
      icon: "M16 8a4 4 0 1 1-8 0 4 4 0 0 1 8 0M4 21a8 6 0 0 1 16 0",
      show: () => <Users selected={parameters.name} /> },
  ] satisfies Page[];
  const pages = allPages.filter(({ isAllowed }) => isAllowed);
  const page = pages.find(({ name }) => name === screen) ?? (screen ? undefined : pages[0]);
  const exists = allPages.some(({ name }) => name === screen);
  const title = page?.title ?? (exists ? "No access" : "Not found");
  const whyNot = !exists ? "There is no such screen."
    : pages.length > 0 ? "Your grants do not allow this screen. An admin can change them."
    : "You are signed in, but your user has no grants. Ask an admin for access.";
  useLayoutEffect(() => {
    document.title = `${title} · multiraft`;
    return () => void (document.title = "multiraft");
  }, [title]);

  const isOutdated = isOffline || outdated.length > 0;
  const state = isOffline ? "offline" : health.outdated ? "unknown" : health.data?.status;
  return <div class="shell">
    <header>
      <a class="brand" href="#/"><img src="icon.svg" alt="" />multiraft</a>
      <nav aria-label="Screens">{pages.map(({ name, title, icon }) =>
        <a href={`#/${name}`} aria-current={name === page?.name && "page"}>
          <svg viewBox="0 0 24 24" aria-hidden><path d={icon} /></svg>{title}
        </a>)}
      </nav>
      <div class="about">
        {state && <Badge state={state} />}
        {cluster && <span class="muted">Node {cluster.node}<br />Version {cluster.version}</span>}
        {user.identity.user && <span>{user.identity.user}</span>}
        {session.token && <button onClick={() => session.end("signed_out")}>Sign out</button>}
      </div>
    </header>
    <main class={isOutdated ? "outdated" : ""}>
      <OfflineBanner />
      <OutdatedBanner polls={outdated} />
      {lacksMajority(health.data) && !health.outdated && <NoQuorumBanner />}
      <OutdatedContext.Provider value={isOutdated}>
        <FollowedOperations />
        {page?.show() ?? <Screen title={title}><Card><Empty>{whyNot}</Empty></Card></Screen>}
      </OutdatedContext.Provider>
    </main>
    <Actions />
  </div>;
}
