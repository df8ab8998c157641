"""The one way to the cluster. It finds the scope of the calling process and event loop."""

import os

from ._call import Call
from ._cluster import Cluster
from ._contested import ContestedKeys
from ._messages import Request, Response
from ._runtime import Runtime, Stop
from ._scope import Scope
from ._settings import Settings
from ._system import now

# A child process must neither use nor finalize these, because its parent still uses their sockets.
_inherited: list[Scope] = []


class Caller:
    def __init__(self, settings: Settings, runtime_type: type[Runtime]) -> None:
        self.timeout = settings.timeout
        self.cluster = Cluster(settings.endpoints, settings.cluster, settings.discovery)
        self.contested = ContestedKeys()
        self.before_close: set[Stop] = set()
        self.is_closed = False
        self.credentials = settings.credentials
        self._runtime_type = runtime_type
        self._pid = os.getpid()
        self._scopes: dict[tuple[int, object], Scope] = {}

    def scope(self) -> Scope:
        # Fork hooks would not do, because uWSGI forks in C without running them.
        key = os.getpid(), self._runtime_type.current_loop()
        return self._scopes.get(key) or self._add_scope(key)

    def _add_scope(self, key: tuple[int, object]) -> Scope:
        pid = key[0]
        if pid != self._pid:
            self.cluster.after_fork()
            self._pid = pid
        for other, scope in self._scopes.copy().items():
            if other[0] != pid:
                _inherited.append(scope)
            elif scope.runtime.is_defunct():
                scope.pool.close()
            else:
                continue
            self._scopes.pop(other, None)
        scope = Scope(self._runtime_type(), self.cluster, self.credentials)
        scope = self._scopes.setdefault(key, scope)
        if self.is_closed:
            scope.pool.close()
        return scope

    def begin(self, request: Request, deadline: float | None = None) -> Call:
        time = now()
        return Call(self.scope(), request, time, deadline or time + self.timeout)

    async def call(self, request: Request, deadline: float | None = None) -> Response:
        """Returns a node's successful response, or raises an Error by the deadline."""
        response = await self.begin(request, deadline).proceed()
        assert response is not None
        return response

    async def sleep(self, seconds: float) -> None:
        await self.scope().runtime.signal().wait(now() + seconds)

    async def close(self) -> None:
        runtime = self.scope().runtime
        try:
            for stop in self.before_close.copy():
                await stop()
        finally:
            self.is_closed = True
            for scope in self._scopes.copy().values():
                scope.pool.close()
        await runtime.finish()
