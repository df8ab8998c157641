"""Runs the function of a transaction until one of its runs has committed."""

from collections.abc import Awaitable, Callable
from typing import TypeVar

from ._contention import Contention
from ._keys import Keys
from ._system import backoff, now
from ._transaction import Run
from .errors import Forbidden, InvalidRequest, LockLost, Unavailable

COMMIT_SECONDS_MIN = 0.25
COMMIT_SECONDS_MAX = 2.0

T = TypeVar("T")


async def transact(keys: Keys, function: Callable[[Run], Awaitable[T]], is_local: bool) -> T:
    timeout, started_at = keys.caller.timeout, now()
    deadline = started_at + timeout
    conflicts = 0
    # If the deadline cut off a commit, its outcome would be unknown. So after a conflict, a commit
    # starts only if this much time is left.
    margin = 0.0
    contention = Contention(keys.pinned(), started_at)
    try:
        while True:
            if contention.keys.is_outdated():
                contention = Contention(keys.pinned(), started_at)
            began_at, reservation = now(), contention.reservation
            pinned = contention.keys.for_run(reservation.id if reservation else "", conflicts == 0)
            run = Run(pinned, deadline, contention.refreshed, is_local)
            is_local, failure = False, None
            try:
                try:
                    result = await function(run)
                    run.check_result(result)
                    operations = run.operations()
                except Exception as error:
                    if isinstance(error, Unavailable) or run.interruption is not None:
                        raise
                    # The function may have failed because its reads never held at the same time.
                    failure, operations = error, []
                commit_at = now()
                if conflicts and operations and commit_at + margin >= deadline:
                    break
                has_committed = await run.commit(operations)
            except Unavailable:
                if pinned.is_outdated():
                    continue
                # A run that began late may have too little time even on a healthy cluster.
                if conflicts and deadline - began_at < 2 * margin and now() + margin >= deadline:
                    break
                raise
            except (Forbidden, InvalidRequest, LockLost):
                # The commit was refused without a comparison, so a stale read may be the cause.
                if run.is_local:
                    continue
                raise
            if has_committed:
                if failure is not None:
                    raise failure
                if operations and contention.reservation:
                    contention.after_write(run.footprint(operations))
                return result
            margin = max(margin, 4 * (now() - commit_at), COMMIT_SECONDS_MIN)
            margin = min(margin, COMMIT_SECONDS_MAX, timeout / 2)
            pause = backoff(conflicts, first=0.005, longest=0.5)
            conflicts += 1
            # Without writes, no outcome can be unknown, so all of the time may be used.
            last_start = deadline - margin if operations else deadline
            if now() >= last_start:
                break
            used, seconds = run.footprint(operations), commit_at - began_at + run.hook_seconds
            if not await contention.after_conflict(
                used, bool(operations), seconds, run.waits(), last_start
            ):
                if now() + pause >= last_start:
                    break
                await keys.caller.sleep(pause)
    except GeneratorExit:
        contention.reservation = None  # A coroutine that is being closed cannot wait.
        raise
    finally:
        if contention.reservation:
            await contention.release()
    raise Unavailable(
        f"other writes changed the keys in all {conflicts} runs of the transaction: try again, "
        "raise the timeout, or use add for a counter; inside the function, write through txn, "
        "because writes through the client conflict too; a function that needs more than two "
        "seconds cannot keep its turn",
        "conflict",
    )
