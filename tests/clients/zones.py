"""Behaviours of proxies that stand for near and far nodes, and ways to see which one is in use."""

from collections.abc import Callable, Sequence

from driver import Client, Driver
from fault_proxy import Fault, FaultProxy, Message
from harness import eventually

SURVEY_REQUESTS = 5


def near(request: Message) -> None:
    return None


def far(request: Message) -> Fault:
    return Fault.DELAY


def gone(request: Message) -> Fault:
    return Fault.DROP_REQUEST


def open_at(driver: Driver, proxies: Sequence[FaultProxy]) -> Client:
    return driver.open([proxy.address for proxy in proxies])


def used_by(db: Client, proxies: Sequence[FaultProxy]) -> list[int]:
    """Makes a call, and returns the indexes of the proxies that it has gone to."""
    before = [len(proxy.plan.requests) for proxy in proxies]
    db.get(b"absent")
    return [
        i for i, proxy in enumerate(proxies)
        if any(request.is_for("kv") for request in proxy.plan.requests[before[i]:])]


def wait_until_used(db: Client, proxies: Sequence[FaultProxy], index: int) -> None:
    eventually(lambda: used_by(db, proxies) == [index], f"{db.language} uses the proxy {index}")


def survey_requests(proxy: FaultProxy) -> list[Message]:
    return [request for request in proxy.plan.requests if request.head.startswith(b"GET /readyz ")]


def uses_until(db: Client, proxies: Sequence[FaultProxy], is_done: Callable[[], bool]) -> list[int]:
    """Repeats a call, and returns the indexes of all proxies that it has gone to, in order."""
    uses = []

    def call() -> bool:
        uses.extend(used_by(db, proxies))
        return is_done()

    eventually(call, f"{db.language} measures the distances")
    return uses
