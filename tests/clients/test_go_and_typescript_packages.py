"""Installs the Go and TypeScript clients outside the checkout as their pages say, and runs the
examples of the pages against a secure cluster."""

import os
import re
import shutil
import subprocess

import manual
import pytest
from harness import ROOT, STEADY


@pytest.fixture(scope="module")
def secure_cluster(new_shared_cluster):
    """It has the settings of `scripts/quickstart --secure`."""
    flags = [*STEADY, "-allowed_hosts", "localhost"]
    return new_shared_cluster(flags=flags, security="strict").start()


def blocks(name, language, section="use"):
    page = (ROOT / f"docs/{section}/{name}.md").read_text()
    return re.findall(rf"^```{language}\n(.*?)^```$", page, re.M | re.S)


def run(script, directory, **variables):
    inherited = {name: value for name, value in os.environ.items() if "MULTIRAFT" not in name}
    quiet = {"npm_config_audit": "false", "npm_config_prefer_offline": "true", "NO_COLOR": "1"}
    environment = {**inherited, **quiet, "GOPROXY": "off", **variables}
    done = subprocess.run(["bash", "-ec", script], cwd=directory, env=environment, text=True,
                          capture_output=True, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def build_go(project, _package):
    program, *continuations = blocks("go", "go")
    (project / "main.go").write_text(program)
    run("go vet .", project)
    program = program.replace('"fmt"', '"errors"\n"fmt"\n"time"').removesuffix("}\n")
    program += "".join(continuations) + "}\n"
    (project / "main.go").write_text(program)
    run("go build .", project)
    return program, "./example"


def build_typescript(project, package):
    program = "".join(blocks("typescript", "ts"))
    for name in ("main.mts", "main.mjs"):
        (project / name).write_text(program)
    run('"$TOOLS/.bin/tsc" --strict --noEmit --skipLibCheck --module nodenext --lib esnext'
        ' --typeRoots "$TOOLS/@types" --types node main.mts',
        project, TOOLS=str(package / "node_modules"))
    run("""node -e 'require("multiraft").Client.name'""", project)
    return program, "node main.mjs"


@pytest.mark.parametrize("client, build", [
    ("go", build_go),
    pytest.param("typescript", build_typescript, marks=pytest.mark.long),
])
def test_Page_WithTheInstalledPackage_PrintsWhatItSays(secure_cluster, tmp_path, client, build):
    checkout, project = tmp_path / "checkout", tmp_path / "project"
    package = checkout / "clients" / client
    built = shutil.ignore_patterns("node_modules", "dist", "*.tgz")
    shutil.copytree(ROOT / "clients" / client, package, ignore=built)
    project.mkdir()
    run("".join(blocks(client, "sh")), project, CHECKOUT=str(checkout))
    program, command = build(project, package)
    shutil.rmtree(checkout)

    node, security = secure_cluster[1], secure_cluster.security
    endpoint = f"localhost:{node.api_port}"
    subprocess.run([node.bin / "multiraftctl", "--endpoints", endpoint, "--security-dir",
                    security.path, "user", "set", client, "writer:*"], check=True)
    assert node.ask("DELETE", "/v1/feeds/prices").status in (204, 404)
    feed = {"prefix": "prices/", "user": client, "compact": True}
    assert node.ask("PUT", "/v1/feeds/prices", feed).status == 200
    certificate, key = security.client_certificate(client)
    as_admin = {"SECURITY_DIR": security.path}
    as_writer = {"CACERT": security.ca_file, "CERT": certificate, "KEY": key}
    for credentials in (as_admin, as_writer):
        assert node.ask("DELETE", "/1/visits").status == 204
        variables = {f"MULTIRAFTCTL_{name}": str(value) for name, value in credentials.items()}
        output = run(command, project, MULTIRAFTCTL_ENDPOINTS=endpoint, **variables)
        assert output.splitlines() == re.findall(r"// prints (.*)", program)
        assert output.startswith(manual.first_output(f"docs/use/{client}.md"))


@pytest.mark.long
def test_GoProgram_ThatImportsALibrary_BuildsOnceItRepeatsTheReplace(tmp_path):
    checkout, library, program = (tmp_path / name for name in ("checkout", "library", "program"))
    shutil.copytree(ROOT / "clients/go", checkout / "clients/go")
    install, repeat_the_replace = blocks("go", "sh") + blocks("languages", "sh", "reference")
    library.mkdir()
    (library / "shop.go").write_text(
        'package shop\nimport "multiraft"\nvar Taken = multiraft.ErrLockTaken\n')
    run(install + "go mod edit -module example.com/shop; go vet .", library, CHECKOUT=str(checkout))

    program.mkdir()
    (program / "main.go").write_text(
        'package main\nimport ("example.com/shop"; "fmt")\nfunc main() { fmt.Print(shop.Taken) }\n')
    run("go mod init program; go mod edit -require example.com/shop@v0.0.0"
        " -replace example.com/shop=../library", program)
    assert 'malformed module path "multiraft"' in run("! go mod tidy 2>&1", program)

    run(repeat_the_replace + "go mod vendor", program, CHECKOUT=str(checkout))
    shutil.rmtree(checkout)
    assert run("go run .", program) == "the lock is taken"
