"""Installs the Python client outside the checkout, and runs its page on a secure cluster."""

import re
import shlex
import shutil
import subprocess
import sys

import manual
import pytest
from harness import ROOT

PAGE = (ROOT / "docs/use/python.md").read_text()
OFFLINE = ["--quiet", "--no-index", "--no-build-isolation", "--no-cache-dir"]


def run(*command, cwd):
    subprocess.run(command, cwd=cwd, check=True)


@pytest.mark.long
def test_Page_WithThePackageFromAWheelAndFromGit_WorksAsWritten(tmp_path):
    if subprocess.run([*manual.unshare(), "true"], capture_output=True).returncode != 0:
        pytest.skip("namespaces need root here")
    repository = tmp_path / "repository"
    shutil.copytree(ROOT / "clients/python", repository / "clients/python", symlinks=True)
    shutil.copy(ROOT / "LICENSE", repository)
    for arguments in ["init", "-q"], ["add", "."], ["commit", "-qm", "Add the client"]:
        run("git", "-c", "user.name=test", "-c", "user.email=test", *arguments, cwd=repository)
    pip = [sys.executable, "-m", "pip"]
    run(*pip, "wheel", *OFFLINE, repository / "clients/python", cwd=tmp_path)
    sources = {
        "from_wheel": next(tmp_path.glob("multiraft-*-py3-none-any.whl")),
        "from_git": f"git+file://{repository}#subdirectory=clients/python",
    }

    program = "\n".join(re.findall(r"^```python\n(.*?)^```$", PAGE, re.M | re.S))
    expected = re.findall(r"# prints (.*)", program)
    assert expected
    (tmp_path / "page.py").write_text(program)
    (tmp_path / "expected").write_text("\n".join(expected) + "\n")
    commands = [f"cd {shlex.quote(str(tmp_path))}"]
    for name, source in sources.items():
        run(*pip, "install", *OFFLINE, "--target", name, source, cwd=tmp_path)
        assert (tmp_path / name / "multiraft/py.typed").exists()
        commands += [
            f"PYTHONPATH={name} {sys.executable} -S -Wd page.py 2>&1 | diff expected -",
            "multiraftctl del '' --prefix --yes",
        ]
    # The page's own commands start the cluster with scripts/quickstart --secure.
    if failure := manual.run("\n".join([PAGE, "```sh", *commands, "```\n"])):
        pytest.fail(failure, pytrace=False)
