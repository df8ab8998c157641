"""scripts/check_style must keep the guides of the manual short."""

import pathlib
import shutil
import subprocess

import pytest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "scripts/check_style"


def findings(root: pathlib.Path, pages: dict[str, int]) -> str:
    """Checks a new repository whose pages have these numbers of words. Empty if it passes."""
    (root / "scripts").mkdir()
    script = shutil.copy(SCRIPT, root / "scripts")
    for name, words in pages.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text("word\n" * words)
    subprocess.run(["git", "init", "-q"], cwd=root, check=True)
    subprocess.run(["git", "add", "."], cwd=root, check=True)
    done = subprocess.run([script], capture_output=True, text=True, check=False)
    assert done.returncode in (0, 1) and not done.stderr, done.stderr
    return done.stdout if done.returncode else ""


def test_Guides_AtTheLimit_AndLongerReferencePages_Pass(tmp_path: pathlib.Path) -> None:
    pages = {"docs/use/a.md": 1500, "docs/operate/b.md": 1500, "docs/reference/c.md": 5000}
    assert findings(tmp_path, pages) == ""


@pytest.mark.parametrize("page", ["docs/use/a.md", "docs/operate/a.md"])
def test_Guide_BeyondTheLimit_IsRefused(tmp_path: pathlib.Path, page: str) -> None:
    assert f"{page}: 1501 words, at most 1500" in findings(tmp_path, {page: 1501})
