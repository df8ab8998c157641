"""The part of a client that cannot be shared between processes or event loops."""

import weakref

from ._bundle import Bundler
from ._cluster import Cluster
from ._credentials import Credentials
from ._gate import Gate
from ._policy import LANE_SLOTS, SLOTS, SPARE_SLOTS
from ._pool import Pool
from ._prober import Prober
from ._runtime import Runtime
from ._tokens import Tokens

UPLOAD_BYTES_MAX = 4 << 20


class Scope:
    def __init__(self, runtime: Runtime, cluster: Cluster, credentials: Credentials) -> None:
        self.runtime = runtime
        self.cluster = cluster
        self.credentials = credentials
        self.pool = Pool(runtime, credentials)
        self.bundler = None if runtime.is_blocking else Bundler(self.pool, credentials)
        self.prober = Prober(cluster, self.pool, runtime, credentials)
        # In the blocking client, the number of the application's threads is the limit.
        self.slots = None if runtime.is_blocking else Gate(runtime, SLOTS)
        self.spare_slots = Gate(runtime, SPARE_SLOTS)
        self.uploads = Gate(runtime, UPLOAD_BYTES_MAX)
        self.tokens = Tokens()
        self._lanes: weakref.WeakValueDictionary[str, Gate] = weakref.WeakValueDictionary()

    def lane(self, name: str) -> Gate:
        """The lane exists for as long as a call refers to it."""
        return self._lanes.get(name) or self._lanes.setdefault(name, Gate(self.runtime, LANE_SLOTS))
