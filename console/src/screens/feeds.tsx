// The change feeds, with how far their consumers are behind and how close they are to being lost.

import { type Api, get, getAll, send } from "../lib/api";
import { duration, sentence, size } from "../lib/format";
import { usePoll } from "../lib/poll";
import { Badge, Bar, Card, Empty, Loaded, Notice, Screen, Table } from "../parts/basics";
import { Span } from "../parts/span";

type Feed = Api["Feed"];

/** Health calls a feed lagging once it has used this share of a limit. */
const LAGGING_SHARE = 0.5;

/** The value of -history_max_mb in bytes. Undefined if there is no limit. */
async function getRangeLimit(): Promise<number | undefined> {
  const metrics = await (await send("GET", "/metrics")).text();
  return Number(/^multiraft_history_range_limit_bytes (.*)$/m.exec(metrics)?.[1]) || undefined;
}

/** The space of all snapshots. Undefined if some ranges have not responded. */
async function getSnapshotBytes(): Promise<number | undefined> {
  const pages = await getAll<Api["KeyspaceSnapshots"]>("/v1/snapshots");
  if (pages.some(({ complete }) => !complete)) return undefined;
  return spaceOf(pages.flatMap(({ snapshots }) => snapshots));
}

const spaceOf = (holders: { history_bytes: number }[]) =>
  holders.reduce((sum, holder) => sum + holder.history_bytes, 0);

interface RowProps {
  feed: Feed;
  isLagging: boolean;
  limit?: number;
  /** The space of all feeds and snapshots, if it is known. */
  totalBytes?: number;
}

/**
 * The limit applies to each range, but a feed reports the sum of its ranges, so the quotient is
 * only an upper bound. Health judges each range, and tells us on which side of a half the feed is.
 *
 * A lagging feed is lost when its range is full, whoever has filled it, so its bound counts all
 * feeds and snapshots. The history_bytes of a range would not do, because they are an estimate
 * after compression, whereas the limit applies before compression.
 */
function Share({ feed, isLagging, limit, totalBytes }: RowProps) {
  const label = `Share of the limit that ${feed.name} uses`;
  if (isLagging) {
    const bound = limit && totalBytes !== undefined ? totalBytes / limit : Infinity;
    // A feed that lags within half of this limit is close to the lower limit of a disk.
    const isKnown = bound > LAGGING_SHARE && bound < 1;
    return <>
      <Bar part={isKnown ? bound : 1} label={label} tone="warn" />
      over 50 %, {isKnown ? `up to ${Math.ceil(100 * bound)} %` : "may be nearly full"}
    </>;
  }
  if (limit === undefined) return <span class="muted">unknown</span>;
  const share = Math.min(feed.history_bytes / limit, LAGGING_SHARE);
  return <><Bar part={share} label={label} />{share > 0 && "up to "}{Math.ceil(100 * share)} %</>;
}

function Row(props: RowProps) {
  const { feed, isLagging } = props;
  const isLost = feed.state === "lost";
  return <tr>
    <td>{feed.name} {feed.compact && <span class="label">compact</span>}</td>
    <td><Span of={feed} /></td>
    <td>{feed.user || <span class="muted">none</span>}</td>
    <td><Badge state={isLagging && !isLost ? "lagging" : feed.state} /></td>
    {/* The changes that a lost feed has dropped count neither as lag nor as space. */}
    <td class="number">{isLost ? "–" : duration(feed.lag_seconds * 1_000)}</td>
    <td class="number">{size(feed.history_bytes)}</td>
    {isLost ? <td class="wrap muted">{sentence(feed.lost_detail ?? "changes were dropped")}.</td>
      : <td><Share {...props} /></td>}
  </tr>;
}

function FeedTable({ feeds, lagging }: { feeds: Feed[]; lagging: string[] }) {
  const limit = usePoll(getRangeLimit, 60_000).data;
  // Listing the snapshots asks the leaders of all ranges, so it is done only for a lagging feed.
  const hasLagging = lagging.length > 0;
  const snapshotBytes = usePoll(
    async () => (hasLagging ? getSnapshotBytes() : undefined), 5_000, `${hasLagging}`).data;
  const totalBytes = snapshotBytes === undefined ? undefined : snapshotBytes + spaceOf(feeds);
  const rank = ({ name, state }: Feed) => (state === "lost" ? 0 : lagging.includes(name) ? 1 : 2);
  return <>
    <Table label="feeds"
      titles={["Name", "Keys", "User", "State", "#Lag", "#Space", "Share of the limit"]}>
      {[...feeds].sort((a, b) => rank(a) - rank(b)).map((feed) =>
        <Row key={feed.name} feed={feed} isLagging={lagging.includes(feed.name)}
          {...{ limit, totalBytes }} />)}
    </Table>
    {limit !== undefined && <p class="muted hint">
      Each range keeps at most {size(limit)} for its feeds and snapshots together, as set by{" "}
      <code>-history_max_mb</code>, and less if a disk runs short. The space of a feed is the sum of
      all its ranges, so its fullest range may use a smaller share than shown. The share of a
      lagging feed includes all other feeds and snapshots, because they may fill the same range.
    </p>}
  </>;
}

export function Feeds() {
  // Health is loaded with the feeds, so that both describe the same moment.
  const polled = usePoll(
    () => Promise.all([get<Api["Feeds"]>("/v1/feeds"), get<Api["Health"]>("/v1/health")]), 5_000);
  const [{ feeds = [] } = {}, health] = polled.data ?? [];
  const lagging = health?.lagging_feeds ?? [];
  return <Screen title="Feeds">
    {feeds.some(({ state }) => state === "lost") && <Notice tone="bad">
      A lost feed has dropped changes that were not acknowledged. Its consumer must begin again
      without a position.
    </Notice>}
    {lagging.length > 0 && <Notice tone="warn">
      A lagging feed has used more than half of its space, alone or together with other feeds and
      snapshots. It is lost when they reach the limit. Start or repair its consumer.
    </Notice>}
    {feeds.length > 0 && (health?.ranges.leaderless ?? 0) > 0 && <Notice tone="warn">
      Some ranges have no leader, so the lag and the space may be larger than shown.
    </Notice>}
    <Card><Loaded from={polled}>{() => (feeds.length > 0
      ? <FeedTable feeds={feeds} lagging={lagging} />
      : <Empty>
        No feeds yet. A feed keeps the changes of keys until its consumer has them. Create one
        with <code>multiraftctl feed create</code>.
      </Empty>)}
    </Loaded></Card>
  </Screen>;
}
