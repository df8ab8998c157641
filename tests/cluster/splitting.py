"""Gives a cluster thousands of ranges."""

from concurrent.futures import ThreadPoolExecutor

from harness import Node, eventually

THREADS = 96


def first_key(number: int) -> str:
    return f"k{number:06}"


def divide(node: Node, keys: list[str]) -> None:
    """A range splits once at a time, so each round halves all ranges."""

    def split(part: list[str]) -> None:
        body = {"keys": part}
        eventually(lambda: node.ask("POST", "/v1/ranges/split", body, timeout=120).status == 200,
                   "the splits", 600)

    step = 1 << len(keys).bit_length()
    with ThreadPoolExecutor(THREADS) as pool:
        while step := step // 2:
            level = keys[step - 1::2 * step]
            size = min(60_000 // len(keys[0]), 50, len(level) // THREADS + 1)  # A body has 64 KiB.
            list(pool.map(split, (level[at:at + size] for at in range(0, len(level), size))))
