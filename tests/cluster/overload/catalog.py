"""What the product serves, and the bursts that follow from the cases."""

import dataclasses
import itertools
import re
from collections.abc import Iterable, Iterator

import harness
import openapi

from . import grpc_cases, history_cases, key_cases, management_cases
from .burst import Burst
from .shape import Case, Fixed, Mode
from .testbed import Form

REST_CASES: dict[str, Case] = {**key_cases.CASES, **history_cases.CASES, **management_cases.CASES}
GRPC_CASES: dict[str, Case] = grpc_cases.CASES
MIXTURE_DIVISOR, MIXTURE_DEPTH_DIVISOR = 40, 4
METHOD_NAME = re.compile(r'"(/\w+(?:\.\w+)+/\w+)"')


def routes() -> set[str]:
    """From the OpenAPI document, which the server generates from its route table."""
    paths = openapi.document_of(harness.BIN / "multiraft")["paths"]
    pairs = ((method, path) for path in paths for method in paths[path] if method != "parameters")
    return {f"{method.upper()} {path}" for method, path in pairs}


def grpc_methods() -> set[str]:
    """From the source, because a store offers no reflection.

    All of src/etcd is searched, since the ports serve some methods outside the store's table.
    """
    files = (harness.ROOT / "src/etcd").rglob("*.cc")
    texts = (file.read_text() for file in files if not file.stem.endswith("_test"))
    return {name for text in texts for name in METHOD_NAME.findall(text)}


def bursts() -> Iterator[Burst]:
    """Each shape in each combination of its modes."""
    for route, case in (REST_CASES | GRPC_CASES).items():
        for shape in case.shapes() if isinstance(case, Fixed) else case:
            for flags in itertools.product(*((Mode.DIRECT, flag) for flag in shape.modes)):
                mode = Mode(sum(flag.value for flag in flags))
                # A request that waits for a lock has no response that could stay unread.
                if (Mode.LOCKED | Mode.UNREAD) not in mode:
                    yield Burst(route, shape, mode)


def mixture(parts: Iterable[Burst]) -> list[Burst]:
    """A few clients of each burst, which together fill all budgets at the same time.

    The steps of the shapes are left out, because the flood would get those steps refused.
    """
    mixed = []
    for burst in parts:
        clients = max(1, burst.shape.clients // MIXTURE_DIVISOR)
        depth = max(1, burst.shape.depth // MIXTURE_DEPTH_DIVISOR)
        shape = dataclasses.replace(
            burst.shape, clients=clients, depth=depth, before=None, meanwhile=None)
        mixed.append(Burst(burst.route, shape, burst.mode))
    return mixed


def floods(form: Form) -> dict[str, list[Burst]]:
    """What a run sends, by title. Those behind the lock come last, so that it is made only once."""
    found = {"all fixed costs at once": [burst for burst in bursts() if burst.shape.is_fixed]}
    expensive = [burst for burst in bursts() if not burst.shape.is_fixed]
    free = [burst for burst in expensive if Mode.LOCKED not in burst.mode]
    # Shapes with few clients have large bodies, which leave no memory for the next ones.
    locked = sorted((burst for burst in expensive if Mode.LOCKED in burst.mode),
                    key=lambda burst: -burst.shape.clients)
    for title, part, left_out in (("", free, Mode.LOCKED), (", locked", locked, Mode.UNREAD)):
        for burst in part:
            if form.is_thorough or burst.shape.is_alone_in_short_form(burst.mode):
                found[str(burst)] = [burst]
        if form.is_thorough:
            direct = (burst for burst in part if Mode.FORWARDED not in burst.mode)
            found[f"all shapes at once{title}"] = mixture(direct)
        with_all_flags = (burst for burst in part if burst.mode == burst.shape.modes & ~left_out)
        found[f"all shapes at once{title}, forwarded"] = mixture(with_all_flags)
    return found
