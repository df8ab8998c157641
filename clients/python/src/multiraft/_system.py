"""The clock, the logger, randomness, and the exceptions of signal handlers."""

import functools
import logging
import random
import sys
import time
from collections.abc import Callable

# Monotonic seconds. On Linux they include a suspension, during which locks expire too.
now: Callable[[], float]
if sys.platform == "linux":
    now = functools.partial(time.clock_gettime, time.CLOCK_BOOTTIME)
else:
    now = time.monotonic

log = logging.getLogger("multiraft")

# The shared generator of the module random may have been seeded alike in many processes.
chance = random.SystemRandom()

# The modules that the client calls inside a `try`, and their replacements in green threads.
_LIBRARIES = (
    f"{__package__}.", "base64.", "encodings.", "json.", "socket.", "ssl.", "threading.",
    "eventlet.", "gevent.",
)


def backoff(failures: int, first: float = 0.025, longest: float = 1.0) -> float:
    return min(first * (1 << min(failures, 16)), longest) * chance.uniform(0.2, 1)


def reraise_if_foreign(error: BaseException) -> None:
    """Lets the exception of a signal handler pass an `except` that is meant for a system call.

    Python runs a handler between any two instructions, and applications commonly raise TimeoutError
    in it. Only the place where the exception was raised tells it from a failure of the network.
    """
    trace = error.__traceback__
    while trace and trace.tb_next:
        trace = trace.tb_next
    if trace and not f"{trace.tb_frame.f_globals.get('__name__')}.".startswith(_LIBRARIES):
        raise error
