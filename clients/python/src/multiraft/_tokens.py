"""The budget for hedges, which keeps them from adding to an overload."""

from ._addresses import NEVER
from ._policy import SECONDS_PER_TOKEN, TOKENS_MAX, TOKENS_PER_REWARD


class Tokens:
    """Threads share it without a lock. A race costs at most a needless hedge."""

    def __init__(self) -> None:
        # A token is available from this time on, and another one for each interval since.
        self.available_at = NEVER

    def take(self, time: float) -> None:
        full_since = time - (TOKENS_MAX - 1) * SECONDS_PER_TOKEN
        self.available_at = max(self.available_at, full_since) + SECONDS_PER_TOKEN

    def reward(self) -> None:
        self.available_at -= TOKENS_PER_REWARD * SECONDS_PER_TOKEN
