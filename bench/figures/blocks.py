"""The parts of the manual that contain figures. Each function returns its paragraphs and tables.

These texts draw no conclusions, because the next recording could make them false.
"""

import math
from collections.abc import Callable

from recording import Recording, duration, paragraph, rounded, table

ETCD = "etcd 3.5"
POSTGRES = "PostgreSQL"
RATE_AND_CPU = ("rate_ratio", "cpu_ratio")
SCALE_LOADS = {"uniform": "uniform keys, {rate} requests per second",
               "zipfian": "Zipfian keys, {rate} requests per second",
               "saturated": "saturated: uniform keys, {connections} clients that never pause"}
CLIENTS = {"python": "Python", "asyncio": "asyncio", "typescript": "TypeScript", "go": "Go"}
INTERFACES = {"embedded": "embedded", "go": "Go", "typescript": "TypeScript", "python": "Python",
              "ctl": "`multiraftctl`"}
EXAMPLE_RATE = 150_000


def ratios(run: Recording, title: str, case: str) -> list[str]:
    return [title, *(run.text(case, figure) for figure in RATE_AND_CPU)]


def headline(result: Callable[[str], Recording]) -> list[str]:
    """The table of the README, which has figures of several benchmarks."""
    def against_etcd(operation: str) -> str:
        ratio = result("http").text(f"{operation}, spread, 64 connections / {ETCD}", "rate_ratio")
        return f"{ratio} times the rate of etcd"

    def in_cpu(workload: str) -> str:
        ratio = result("ycsb").text(f"{workload} / {POSTGRES}", "cpu_ratio")
        return f"{ratio} times the CPU time of PostgreSQL"

    def in_zones(case: str) -> str:
        rates = (result("zones").value(case, "rate", each) for each in ("multiraft", POSTGRES))
        return "{} per second, against {} in PostgreSQL".format(*map(rounded, rates))

    return [table(["workload", "result"], [
        ["writes to one range", against_etcd("put")],
        ["linearizable reads of one range", against_etcd("get")],
        ["equal numbers of reads and writes in 16 ranges", in_cpu("A")],
        ["transactions across ranges", in_cpu("transfer")],
        ["transfers among ten shared keys, with zones 10 ms apart",
         in_zones("transfers among ten accounts")]])]


def http(run: Recording) -> list[str]:
    return [table(["request", "rate", "CPU time"], [
        ratios(run, operation.upper(), f"{operation}, spread, 64 connections / {ETCD}")
        for operation in ("put", "get")])]


def etcd(run: Recording) -> list[str]:
    calls = {
        "read one key": "linearizable read of one key",
        "compare and put 1 KiB in a transaction": "Txn that compares and puts",
        "read the first 500 of 5,000 keys, repeatedly": "500 of 5,000 keys, with the count",
        "read 10 of 50,000 keys, starting at a random key":
            "ten keys from a random one, 0 % writes",
        "the same, mixed with 5% writes": "ten keys from a random one, 5 % writes",
        "list 250 keys as they were 200 versions ago": "250 keys, 200 versions back",
    }
    rows = []
    for title, case in calls.items():
        rate, cpu = (run.value(case, figure) / run.value(case, figure, ETCD)
                     for figure in ("rate", "cpu_us"))
        rows.append([title, rounded(rate), rounded(cpu), "multiraft" if rate > 1 else "**etcd**"])
    return [table(["call", "rate", "CPU time", "faster"], rows),
            paragraph(f"""An idle store with a lease and a watch takes
                {run.text("an idle store", "memory_kib")} KiB on all nodes together.""")]


def cost(run: Recording, case: str, figure: str) -> str:
    """A ratio, in bold if multiraft needs more."""
    text = run.text(case, figure)
    return f"**{text}**" if float(text.replace(",", "")) > 1 else text


def ycsb(run: Recording) -> list[str]:
    workloads = {"A": "A: half reads, half writes", "C": "C: reads", "E": "E: short scans",
                 "many": "reads of ten keys at one instant",
                 "transfer": "transfers between two of 8,000 accounts",
                 "shared": "transfers among ten accounts"}
    return [table(["workload", POSTGRES, ETCD], [
        [title, *(cost(run, f"{name} / {peer}", "cpu_ratio") for peer in (POSTGRES, ETCD))]
        for name, title in workloads.items()])]


def round_trips(run: Recording) -> list[str]:
    calls = {"get": "`get`", "put": "`put`", "get_many": "`get_many` of ten keys",
             "two adds": "`batch` of two adds",
             "transfer": "`transact` that reads and writes two keys"}
    return [table(["round trips between zones", "multiraft", POSTGRES], [
        [title, run.text(case, "round_trips"),
         rounded(run.value(f"{case} in SQL", "round_trips", POSTGRES))]
        for case, title in calls.items()])]


def shared_keys(run: Recording) -> list[str]:
    cases = ("reads with a common key", "orders with a common counter",
             "transfers among ten accounts")
    return [table(["calls per second", "multiraft", POSTGRES], [
        [case, run.text(case, "rate"), rounded(run.value(case, "rate", POSTGRES))]
        for case in cases])]


def growth(run: Recording) -> list[str]:
    def row(title: str, case: str) -> list[str]:
        cpu, disk, memory = (run.text(f"{case}, full size / a tenth", f"{name}_ratio")
                             for name in ("cpu", "disk", "memory"))
        return [title, cpu, "" if case in ("reads", "scans") else disk, memory]

    cases = {"GET": "reads", "scan": "scans", "PUT of 128 bytes": "writes",
             "bulk load, per byte": "load", "move of a replica, per byte": "move",
             "restart, per range": "restart"}
    peak_mib = run.value("peak memory / -memory_mb", "ratio") * run.options["memory_mb"]
    return [table(["cost at ten times the data", "CPU time", "disk writes", "peak memory"],
                  [row(title, case) for title, case in cases.items()]),
            paragraph(f"""No node used more than {math.ceil(peak_mib)} MiB. The bulk load wrote each
                byte {run.text("disk writes, full size", "per_byte")} times on each replica.""")]


def scale(run: Recording) -> list[str]:
    sizes = run.options["nodes"]
    few, many = sizes[0], sizes[-1]
    cpu, disk, network = (run.text(f"uniform, {many} nodes / {few} nodes", f"{name}_ratio")
                          for name in ("cpu", "disk", "network"))
    idle = [rounded(run.value(f"idle, {size} nodes", "mean_cpu_us") / 1e4) for size in (few, many)]
    rows = [[title.format(**run.options) if size == few else "", str(size),
             *(run.text(f"{load}, {size} nodes", figure)
               for figure in ("cpu_us", "disk_bytes", "network_bytes"))]
            for load, title in SCALE_LOADS.items() for size in sizes]
    return [paragraph(f"""With perfect scaling, this cost would fall to {rounded(few / many)} from
                {few} nodes to {many}. With uniform keys, it falls to {cpu} for CPU time, {disk} for
                the disk and {network} for the network. An idle node uses {idle[0]}% of a core in a
                cluster of {few}, and {idle[1]}% in a cluster of {many}."""),
            table(["load per node", "nodes", "CPU time, µs", "disk bytes", "network bytes"], rows)]


def sizing(run: Recording) -> list[str]:
    """Every node must be as large as the busiest one, and half of each core stays free."""
    def total(size: int, figure: str) -> float:
        return size * run.value(f"saturated, {size} nodes", figure)

    sizes = run.options["nodes"]
    few, middle, many = sizes[0], sizes[len(sizes) // 2], sizes[-1]
    per_core = {size: float(f"{0.5e6 / total(size, 'cpu_us'):.2g}") for size in sizes}
    doubling = (many * per_core[many] / (few * per_core[few])) ** (1 / math.log2(many / few))
    header = ["nodes", "requests per second per core", "log bytes per request",
              "network bytes per request"]
    return [table(header, [[str(size), rounded(per_core[size]), rounded(total(size, "disk_bytes")),
                            rounded(total(size, "network_bytes"))] for size in sizes]),
            paragraph(f"""For example, {EXAMPLE_RATE:,} requests per second need
                {math.ceil(EXAMPLE_RATE / per_core[middle])} cores in {middle} nodes. As a rule,
                **twice as many nodes serve about {rounded(doubling)} times as many requests**, and
                store twice as much data.""")]


def ranges(run: Recording) -> list[str]:
    put, get = (run.text(f"{operation}, one group", "rate") for operation in ("put", "get"))
    return [paragraph(f"""With 255 connections, one group serves {put} PUTs or {get} GETs per
                second."""),
            table(["request", "rate", "CPU time"], [
                ratios(run, "PUT over 64 ranges, against one group", "put, 64 ranges / one group"),
                ratios(run, "GET over 64 ranges, against one group", "get, 64 ranges / one group"),
                ratios(run, "PUT at a node without the range, against one at the leader",
                       "put, 255 connections, forwarded / at the leader")])]


def idempotency(run: Recording) -> list[str]:
    return [table(["ranges", "CPU time of a PUT with an idempotency key, against one without"], [
        [str(count), run.text(f"{count} ranges, keyed / plain", "cpu_ratio")]
        for count in run.options["ranges"]])]


def latency(run: Recording) -> list[str]:
    return [paragraph(f"""A single client at the leader waits a median of
        {run.text("one client", "p50_us")} µs for a PUT, and {run.text("one client, GET", "p50_us")}
        µs for a GET. The disk syncs in {rounded(run.value("limit", "sync_us", "machine"))} µs.""")]


def deployment(run: Recording) -> list[str]:
    return [table(["with TLS, a user and a backup, against none", "rate", "CPU time"], [
        ratios(run, operation.upper(), f"{operation}, spread, 64 connections / plain")
        for operation in ("put", "get")])]


def transactions(run: Recording) -> list[str]:
    gets, get_many = (run.text(f"scan / {base}, one range", "cpu_ratio")
                      for base in ("ten gets", "get_many"))
    return [paragraph(f"""A transaction that scans ten keys of one range takes {gets} times the CPU
        time of one with ten gets, and {get_many} times that of one with `get_many`. With 16 workers
        and a backlog, the [job queue](../clients/python/examples/jobs.py) needs
        {run.text("16 workers, backlog", "claims_per_job")} claims per job.""")]


def import_(run: Recording) -> list[str]:
    parts = {"sorted": "sorted rows into one range", "shuffled": "shuffled rows into 64 ranges"}
    return [table(["`import`", "rows per second", "rate against four concurrent batches"], [
        [title, run.text(f"{part}, import", "rows_per_s"),
         run.text(f"{part}, import / batches", "rate_ratio")] for part, title in parts.items()])]


def library(run: Recording) -> list[str]:
    return [paragraph(f"""The [embedded library](use/library.md) commits
        {run.text("groups, 16 B, 4096 in flight", "rate_per_core")} durable commands per second and
        core, in 48 groups with an empty state machine.""")]


def history(run: Recording) -> list[str]:
    idle, cuts = f"{run.options['ranges']} idle ranges", "snapshot of 64 busy ranges"
    return [table(["case", "result"], [
        ["PUT under a [feed](use/feeds.md), including the removal of saved rows",
         f"{run.text('put, small data, feed / no feed', 'cpu_ratio')} times the CPU time without "
         "a feed"],
        ["the same with data of ten times the cache, so that the old value is rarely cached",
         f"{run.text('put, large data, feed / no feed', 'cpu_ratio')} times"],
        ["scan at a [snapshot](use/snapshots.md)",
         f"{run.text('scan at a snapshot / scan', 'rate_ratio')} times the rate of a normal scan"],
        ["catching up from saved rows",
         f"{run.text('catching up / scan', 'rate_ratio')} times that rate"],
        [cuts, f"median of {duration(run.value(cuts, 'median_ms'))}"],
        [f"a checkpoint of {run.options['ranges']:,} idle ranges every five seconds",
         f"{run.value(idle, 'log_writes'):.0f} log writes; "
         f"{run.text('checkpoints - no consumer', 'core_percent')}% of a core, including the watch"]
    ])]


def backup(run: Recording) -> list[str]:
    return [table(["case", "result"], [
        [f"save {run.options['mib']:,} MiB", f"{run.text('save', 'mib_per_s')} MiB/s"],
        ["restore them into three nodes", f"{run.text('restore', 'mib_per_s')} MiB/s"],
        ["the same with a round trip of 30 ms between the nodes",
         f"{run.text('ratios', 'rate_ratio')} times that rate"],
        ["CPU time of one replica for the restore",
         f"{run.text('ratios', 'cpu_ratio')} times that of all nodes for the backup"],
        ["peak memory of the command, against that with a tenth of the data",
         f"{run.text('ratios', 'save_memory_ratio')} times to save, and "
         f"{run.text('ratios', 'restore_memory_ratio')} times to restore"]])]


def follow(run: Recording) -> list[str]:
    return [paragraph(f"""Under {run.text("following", "keys_per_s")} writes per second, the newest
        restore point of a [continuous backup](operate/continuous-backup.md) is at most
        {run.text("following", "age_max_s")} seconds old, with the default interval of 5 seconds.
        The backup agent uses {run.text("following", "core_percent")}% of a core. A deleted prefix
        of {run.options["keys"]:,} keys is back in {run.text("prefix", "seconds")} seconds.""")]


def points(run: Recording) -> list[str]:
    total_ms = run.value("all", "nodes_ms") + run.value("all", "agent_ms")
    return [paragraph(f"""With {run.options["ranges"]:,} ranges, a restore point costs the nodes and
        the agent {duration(total_ms)} of CPU time, which is {run.text("ratios", "cpu_ratio")} times
        as much as with a tenth of the ranges.""")]


def large_backup(run: Recording) -> list[str]:
    memory_mib = max(run.value(case, "node_memory_mib") for case in ("save", "restore"))
    return [paragraph(f"""With {run.options["mib"]:,} MiB and `-memory_mb=1024`, three nodes save
        {run.text("save", "mib_per_s")} MiB/s and restore {run.text("restore", "mib_per_s")} MiB/s.
        The peak memory of a node is {rounded(memory_mib)} MiB.""")]


def tail(run: Recording) -> list[str]:
    return [paragraph(f"""At {run.options["rate"]:,} requests per second, half of them writes, the
        p99 is {duration(run.value("calm", "p99_ms"))}. It is {run.text("splits", "p99_to_calm")}
        times that with two splits per second, and {run.text("compactions", "p99_to_calm")} times
        that during compactions.""")]


def groups(run: Recording) -> list[str]:
    def wait(case: str, figure: str) -> str:
        return duration(run.value(case, figure))

    _, some, many = run.options["failover"]
    idle = run.options["idle"]
    kill_many = f"kill, {many} groups"
    return [table(["event", "time until writes succeed"], [
                ["`kill -9` of the leader of one group", wait("kill, 1 group", "p50_ms")],
                [f"`kill -9` of a node, {some:,} groups",
                 f"{wait(f'kill, {some} groups', 'p99_ms')} (p99)"],
                [f"`kill -9` of a node, {many:,} groups",
                 f"{wait(kill_many, 'p50_ms')} for half of the groups, "
                 f"{wait(kill_many, 'max_ms')} for all"],
                [f"a node freezes, {some:,} groups",
                 f"{wait(f'freeze, {some} groups', 'p99_ms')} (p99)"],
                [f"all nodes restart, {idle:,} groups",
                 wait(f"restart, {idle} groups", "max_ms")]]),
            paragraph(f"""An idle group takes {run.text("per idle group", "kib_per_replica")} KiB
                per replica. With {idle:,} idle groups, all nodes together use
                {rounded(run.value(f"{idle} idle groups", "cpu_microcores") / 1e4)}% of a core.""")]


def split(run: Recording) -> list[str]:
    return [paragraph(f"""The slowest PUT takes a median of {duration(run.value("split", "p50_ms"))}
        during a split, and {duration(run.value("merge", "p50_ms"))} during a merge.""")]


def clients(run: Recording) -> list[str]:
    names = run.options["clients"]

    def cell(case: str) -> str:
        return "; ".join(cost(run, f"{case} / {POSTGRES}", f"{part}_ratio")
                         for part in ("client", "total"))

    return [table(["CPU time: client; client and servers", *(CLIENTS[name] for name in names)], [
        [f"{operation.upper()}, {title}",
         *(cell(f"{name} {operation}, {tasks} at a time") for name in names)]
        for tasks, title in ((64, "64 concurrent calls"), (1, "one call at a time"))
        for operation in ("get", "put")])]


def calls(run: Recording) -> list[str]:
    cases = ("get, 1 x 128 B", "get, 1 x 1024 KiB", "put, 1 x 128 B", "put, 1 x 1024 KiB",
             "append, 1 x 128 B", "add_bounded, key of 9 B", "lock, key of 9 B",
             "get_many, 500 x 128 B", "batch, 500 x 128 B", "batch, 8 x 256 KiB",
             "scan, 5000 x 128 B", "scan, 8 x 256 KiB", "feed, 5000 x 128 B")
    return [table(["call and input", *INTERFACES.values()], [
        [case, *(run.text(f"{case}: cpu", name) for name in INTERFACES)] for case in cases])]
