// The change feeds, with how far their consumers are behind and the space that this takes.

import { type Api, get } from "../lib/api";
import { duration, size } from "../lib/format";
import { usePoll } from "../lib/poll";
import { Badge, Card, Empty, Loaded, Notice, Screen, Table } from "../parts/basics";
import { Span } from "../parts/span";

type Feed = Api["Feed"];

function FeedTable({ feeds }: { feeds: Feed[] }) {
  return <Table label="feeds" titles={["Name", "Keys", "User", "State", "#Lag", "#Space"]}>
    {feeds.map((feed) => <tr key={feed.name}>
      <td>{feed.name}</td>
      <td><Span of={feed} /></td>
      <td>{feed.user || <span class="muted">none</span>}</td>
      <td><Badge state={feed.state} /></td>
      <td class="number">{duration(feed.lag_seconds * 1_000)}</td>
      <td class="number">{size(feed.history_bytes)}</td>
    </tr>)}
  </Table>;
}

export function Feeds() {
  // Each request asks the ranges of all feeds, so this screen polls less often than the others.
  const polled = usePoll(() => get<Api["Feeds"]>("/v1/feeds"), 5_000);
  return <Screen title="Feeds">
    {polled.data?.feeds.some(({ state }) => state === "lost") && <Notice tone="warn">
      A lost feed has dropped changes that were not acknowledged. Its consumer must begin again
      without a position.
    </Notice>}
    <Card><Loaded from={polled}>{({ feeds }) => (feeds.length > 0 ? <FeedTable feeds={feeds} />
      : <Empty>
        No feeds yet. A feed keeps the changes of keys until its consumer has them. Create one
        with <code>multiraftctl feed create</code>.
      </Empty>)}
    </Loaded></Card>
  </Screen>;
}
