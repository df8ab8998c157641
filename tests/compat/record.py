"""Records what the binaries in MULTIRAFT_BIN_DIR store and offer. `generate` runs this file."""

import lzma
import pathlib
import subprocess
import sys
from collections.abc import Callable

import archives
import backup_locations
import consumers
import epochs
import exports
import fences
import horizons
import idempotency_index
import imports
import interface
import isolation
import large_backups
import node_directories
import pins
import recoveries
import remnants
import restores
import revocations
import security_layouts
import transactions
import users_and_stores
import zoned_registry
from harness import ROOT


def record_examples(out: pathlib.Path) -> None:
    """The directory is named after the commit of the release."""
    command = ["git", "-C", str(ROOT), "archive", out.name, "examples"]
    tar = subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout
    (out / "examples.tar.xz").write_bytes(lzma.compress(tar))


PARTS: dict[str, Callable[[pathlib.Path], None]] = {
    "states": archives.record,
    "users-and-stores": users_and_stores.record,
    "transactions": transactions.record,
    "horizons": horizons.record,
    "idempotency-index": idempotency_index.record,
    "pins": pins.record,
    "consumers": consumers.record,
    "backup-locations": backup_locations.record,
    "large-backups": large_backups.record,
    "epochs": epochs.record,
    "fences": fences.record,
    "zones": zoned_registry.record,
    "restores": restores.record,
    "recoveries": recoveries.record,
    "remnants": remnants.record,
    "revocations": revocations.record,
    "security": security_layouts.record,
    "node-directories": node_directories.record,
    "exports": exports.record,
    "imports": imports.record,
    "interface": interface.record,
    "examples": record_examples,
}


def main() -> None:
    out, parts = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2:] or list(PARTS)
    for part in parts:
        if part not in PARTS:
            sys.exit(f"tests/compat/generate: {part!r} is not one of {', '.join(PARTS)}")
    if not isolation.isolate():
        sys.exit("tests/compat/generate: it needs root, for a network namespace")
    out.mkdir(parents=True, exist_ok=True)
    for part in parts:
        PARTS[part](out)


if __name__ == "__main__":
    main()
