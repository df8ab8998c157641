"""The code of the manual's recipes, for their tests, the deployment drill and the benchmark."""

import pathlib
import re
import types
from typing import Any


def blocks_of(page: pathlib.Path) -> list[str]:
    return re.findall(r"^```python\n(.*?)^```$", page.read_text(), re.M | re.S)


ROOT = pathlib.Path(__file__).resolve().parents[2]
PAGE = ROOT / "docs/use/recipes.md"
BLOCKS = blocks_of(PAGE) + blocks_of(PAGE.with_name("sqlite-copy.md"))
# A module starts with a comment that names its file.
MODULES = {name[1]: block for block in BLOCKS if (name := re.match(r"# (\w+)\.py\n", block))}
EXAMPLES = [block for block in BLOCKS if block not in MODULES.values()]
# The page only links to this module, and has no example for it.
MODULES["jobs"] = (ROOT / "clients/python/examples/jobs.py").read_text()


def load(name: str) -> Any:
    """Returns a new copy of the module."""
    module = types.ModuleType(name)
    exec(compile(MODULES[name], f"the recipe {name}.py", "exec"), vars(module))
    return module
