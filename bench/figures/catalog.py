"""The benchmarks whose figures the manual shows, with the most important ones first."""

import dataclasses
from collections.abc import Callable

import blocks
from recording import Recording

Block = Callable[[Recording], list[str]]


@dataclasses.dataclass(frozen=True)
class Benchmark:
    command: str
    smoke_flags: str  # Added to the command, they make the shortest run that has all figures.
    blocks: dict[str, Block]  # By the name in their marker.


ONCE = "--seconds 1 --rounds 1"
BENCHMARKS = {
    "http": Benchmark("bench/http/run --through spread --against-plain", ONCE,
                      {"http": blocks.http, "deployment": blocks.deployment}),
    "ycsb": Benchmark("bench/ycsb/run", f"{ONCE} --records 200", {"ycsb": blocks.ycsb}),
    "zones": Benchmark("bench/zones/run", f"{ONCE} --calls 3",
                       {"round trips": blocks.round_trips, "shared keys": blocks.shared_keys}),
    "clients": Benchmark("bench/clients/run --parts cpu",
                         "--turn-ms 100 --rounds 1 --clients python", {"clients": blocks.clients}),
    "calls": Benchmark("bench/calls/run --calls "
                       "get,put,append,add_bounded,lock,get_many,batch,scan,feed",
                       "--turn-ms 1 --rounds 1", {"calls": blocks.calls}),
    "transactions": Benchmark("bench/transactions/run", "--turns 1 --jobs 20 --rounds 1",
                              {"transactions": blocks.transactions}),
    "latency": Benchmark("bench/latency/run", ONCE, {"latency": blocks.latency}),
    "ranges": Benchmark("bench/ranges/run --parts spread,forwarding", ONCE,
                        {"ranges": blocks.ranges}),
    "idempotency": Benchmark("bench/http/idempotency --ranges 32,256 --rounds 3",
                             f"{ONCE} --ranges 2", {"idempotency": blocks.idempotency}),
    "single-node": Benchmark("bench/http/idempotency --nodes 1 --rounds 3", f"{ONCE} --ranges 2",
                             {"idempotency on a single node": blocks.idempotency}),
    "split": Benchmark("bench/split/run --rounds 3", "--splits 2 --rounds 1",
                       {"split": blocks.split}),
    "library": Benchmark("bench/library/run --parts groups", ONCE,
                         {"library": blocks.library}),
    "groups": Benchmark("bench/groups/run --parts idle,restart,kill,freeze",
                        "--failover 1,3,6 --faults 1 --idle 20 --idle-seconds 1 --rest 0 "
                        "--rounds 1",
                        {"groups": blocks.groups}),
    "etcd": Benchmark("bench/etcd/run --cases read,page,write,seek,old,idle",
                      f"{ONCE} --stores 2 --idle-seconds 1", {"etcd": blocks.etcd}),
    "scale": Benchmark("bench/scale/run", f"{ONCE} --nodes 3,4 --ranges 1",
                       {"scale": blocks.scale, "sizing": blocks.sizing}),
    "import": Benchmark("bench/import/run", "--rows 2000 --rounds 1",
                        {"import": blocks.import_}),
    "tail": Benchmark("bench/tail/run --parts compactions,splits",
                      f"{ONCE} --keys 1000 --rate 1000", {"tail": blocks.tail}),
    # With fewer rounds, a single compaction can decide the cost of a feed.
    "history": Benchmark("bench/history/run --rounds 6 --parts feed,snapshots,reads,idle",
                         f"{ONCE} --cache-mb 1 --keys 2000 --ranges 4 --checkpoints 1 --rate 200",
                         {"history": blocks.history}),
    "backup": Benchmark("bench/backup/run", "--mib 20 --rounds 1", {"backup": blocks.backup}),
    "follow": Benchmark("bench/backup/follow --rounds 3", "--rounds 1 --seconds 6 --keys 2000",
                        {"follow": blocks.follow}),
    "points": Benchmark("bench/backup/points", "--ranges 100 --seconds 2 --rounds 1",
                        {"points": blocks.points}),
    "large-backup": Benchmark("bench/backup/run --large --mib 3000 --rounds 3",
                              "--mib 20 --rounds 1", {"large backup": blocks.large_backup}),
    "growth": Benchmark("bench/growth/run --rounds 3", f"{ONCE} --data-mb 40 --ranges 20",
                        {"growth": blocks.growth}),
}
