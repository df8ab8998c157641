"""scripts/check_style must keep the guides of the manual short."""

import pathlib
import shutil
import subprocess

import pytest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "scripts/check_style"


def findings(root: pathlib.Path, pages: dict[str, int], long_guides: str = "") -> str:
    """Checks a new repository whose pages have these numbers of words. Empty if it passes."""
    (root / "scripts").mkdir()
    script = shutil.copy(SCRIPT, root / "scripts")
    (root / "scripts/long_guides").write_text(f"# A comment.\n{long_guides}\n")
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


def test_ListedGuide_MayKeepItsLength_ButNotGrow(tmp_path: pathlib.Path) -> None:
    pages = {"docs/use/kept.md": 1800, "docs/use/grown.md": 1701}
    found = findings(tmp_path, pages, "docs/use/kept.md 1800\ndocs/use/grown.md 1700")
    assert "docs/use/grown.md: 1701 words, at most 1700" in found
    assert "kept.md" not in found


@pytest.mark.parametrize("pages", [{"docs/use/a.md": 1500}, {}])
def test_ListedGuide_ThatIsShortOrGone_MustLeaveTheList(
    tmp_path: pathlib.Path, pages: dict[str, int]
) -> None:
    found = findings(tmp_path, pages, "docs/use/a.md 1800")
    assert "docs/use/a.md is no longer a long guide" in found
