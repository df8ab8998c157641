"""The keys that nodes have reported as locked by others. clients/README.md has the rule."""

from ._values import Json

KEYS_MAX = 64
MEMORY_SECONDS = 60


class ContestedKeys:
    """All threads and event loops of a client share it.

    It needs no lock, because it replaces its dictionary instead of changing its size. Two threads
    that learn at once may lose one key, which a node then reports again.
    """

    def __init__(self) -> None:
        # By the number of the client's cluster, and the key in base64.
        self._told_at: dict[tuple[int, str], float] = {}

    def learn(self, body: Json, headers: dict[str, str], era: int, time: float) -> None:
        """Remembers the key that the response to a transaction names, if there is one."""
        index = headers.get("multiraft-contested", "")
        if not index.isdecimal() or int(index) >= len(body["then"]):
            return
        (fields,) = body["then"][int(index)].values()
        if key := fields.get("key_base64"):
            used = {(era, each.get("key_base64")) for op in body["then"] for each in op.values()}
            others = [each for each in self._told_at.items() if each[0] not in used]
            others.sort(key=lambda each: each[1])
            self._told_at = dict([*others, ((era, key), time)][-KEYS_MAX:])

    def mark(self, body: Json, era: int, time: float) -> None:
        """Marks the writes of remembered keys in a transaction that has not been encoded yet."""
        if not (told_at := self._told_at):
            return
        for operation in body["then"] + body["else"]:
            ((kind, fields),) = operation.items()
            since = told_at.get((era, fields.get("key_base64")))
            if kind != "get" and since is not None and time - since < MEMORY_SECONDS:
                fields["contested"] = True
                told_at[era, fields["key_base64"]] = time
