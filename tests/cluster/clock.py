"""A clock for upper bounds on time, which leaves out the pauses of the machine."""

import os
import threading
import time

SANITIZED = "MULTIRAFT_SANITIZED" in os.environ
THREAD_SANITIZED = os.environ.get("MULTIRAFT_SANITIZED") == "tsan"
# Sanitized servers are several times slower, so every deadline and timeout is multiplied by this.
SLOWDOWN = 5 if SANITIZED else 1

TICK_S = 0.02
# A longer gap between two ticks means that the machine, not the server, was slow.
GAP_S_MAX = 0.1


class RunningClock:
    """Use as a context manager."""

    def __init__(self):
        self.lock = threading.Lock()
        self.seconds = 0.0
        self.last = time.monotonic()
        self.stopping = threading.Event()

    def now(self):
        with self.lock:
            before, self.last = self.last, time.monotonic()
            self.seconds += min(self.last - before, GAP_S_MAX)
            return self.seconds

    def expect_within(self, what, since, bound_s):
        seconds = self.now() - since
        bound_s *= SLOWDOWN
        print(f"\n{what}: {seconds:.2f} s", end="")
        assert seconds <= bound_s, f"{what}: {seconds:.2f} s instead of at most {bound_s} s"

    def tick(self):
        while not self.stopping.wait(TICK_S):
            self.now()

    def __enter__(self):
        threading.Thread(target=self.tick, daemon=True).start()
        return self

    def __exit__(self, *_):
        self.stopping.set()
