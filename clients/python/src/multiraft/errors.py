"""The errors of the client. After any of them except OutcomeUnknown, a write was not applied."""


class Error(Exception):
    """`code` names the problem. `request_id` finds it in a node's log, if a node reported it."""

    def __init__(self, detail: str, code: str = "bad_request", request_id: str = "") -> None:
        super().__init__(detail, code, request_id)
        self.detail = detail
        self.code = code
        self.request_id = request_id

    def __str__(self) -> str:
        request = f", request {self.request_id}" if self.request_id else ""
        return f"{self.detail} ({self.code}{request})"


class ConditionFailed(Error):
    """`if_match`, `if_absent` or the bound of an add did not hold, or a lock is taken."""


class LockTaken(ConditionFailed):
    """Another client still held the lock at the end of the wait."""


class LockLost(ConditionFailed):
    """A lock that a transaction requires has been lost or released."""


class FeedInUse(ConditionFailed):
    """The feed belongs to another consumer. Pass take_over=True to replace that one."""


class FeedTakenOver(ConditionFailed):
    """Another consumer, or a newer process of this one, has opened the feed. Stop reading it."""


class Unavailable(Error):
    """The cluster did not serve the call in time. It is safe to call again."""


class OutcomeUnknown(Error):
    """The write may have been applied, or may still be. A read that misses it proves nothing.

    Pass `retry_text` to retry(), in any process, to get the result. It contains the keys and values
    of the write, but no credentials. It is None if a retry cannot find out more.
    """

    retry_text: str | None = None


class Unauthenticated(Error):
    """The token or the client certificate is missing or not valid."""


class Forbidden(Error):
    """The user has no grant for these keys."""


class InvalidRequest(Error):
    """The call is wrong, so retrying it does not help."""


class Compacted(Error):
    """A watch or a feed cannot continue, because no node has its next changes any more."""


class SnapshotExpired(Error):
    """The cluster no longer has the snapshot. Take a new one, and read everything again."""
