"""One build on Debian 13, with its libraries, as a part of another project."""

import re

from roots import CHECKOUT, Root, Sandbox, first_program, run
from s3_mock import MockS3
from toolchain import with_toolchain

PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(auction CXX)
include(FetchContent)
FetchContent_Declare(multiraft GIT_REPOSITORY file:///project/multiraft.git GIT_TAG {commit})
FetchContent_MakeAvailable(multiraft)
add_library(auction SHARED auction.cc)
target_link_libraries(auction PRIVATE multiraft::multiraft)
target_link_options(auction PRIVATE LINKER:--no-undefined)
"""
# Not optimised, which takes a third of the time. The root keeps the cache of ccache.
BUILD = """
cd /project
export CCACHE_DIR=/var/cache/ccache CCACHE_SLOPPINESS=pch_defines,time_macros
cmake -B build -G Ninja -DCMAKE_BUILD_TYPE=Debug -DCMAKE_CXX_FLAGS_DEBUG=-O0 \
  -DCMAKE_CXX_COMPILER_LAUNCHER=ccache -DMULTIRAFT_PROGRAMS=ON
cmake --build build -j "$(nproc)" -- -k 0 || echo "error: the build failed"
"""
USE = """
cd /project
c++ -Lbuild -lauction -Wl,-rpath,/project/build -o auction
./auction auction_state
export PATH=$PWD/build/_deps/multiraft-build/bin:$PATH
multiraft -version
multiraft -id 1 -state_dir state -workers 1 2>log &
export MULTIRAFTCTL_ENDPOINTS=127.0.0.1:9090
until multiraftctl cluster status; do kill -0 $!; sleep 0.1; done
multiraftctl put colour blue
multiraftctl get colour
multiraftctl backup save saved
"""
VERIFY = "/project/build/_deps/multiraft-build/bin/multiraftctl backup verify s3://backups/prod"


def test_Sources_FromAGitUrl_BuildWithoutWarnings_AndRun(folder):
    root = Root.cached("trixie", "trixie-build")
    root.shell("/scripts/deps build", with_toolchain(
        Sandbox(mounts={"/scripts:ro": CHECKOUT / "scripts"}, network="host")))
    commit = run("git", "-C", CHECKOUT, "rev-parse", "HEAD").strip()
    run("git", "clone", "--bare", "--depth=1", f"file://{CHECKOUT}", folder / "multiraft.git")
    (folder / "CMakeLists.txt").write_text(PROJECT.format(commit=commit))
    (folder / "auction.cc").write_text(first_program())
    sandbox = with_toolchain(Sandbox(mounts={"/project": folder}))
    log = root.shell(BUILD, sandbox)
    print(log)
    assert re.findall(r"(?im)^.*\b(?:warning|error)\b:? .*", log) == []
    used = root.shell(USE, sandbox)
    assert "highest: 10" in used and f"(commit {commit[:12]})" in used and "blue" in used

    # This uses the system's libcurl. The mock checks each signature, also of a continuation token.
    with MockS3() as s3:
        s3.page_size = 1
        s3.objects = {f"prod/{file.name}": file.read_bytes() for file in folder.glob("saved/*")}
        variables = {name: value for name, value in s3.environment().items() if "AWS_" in name}
        root.shell(VERIFY, with_toolchain(Sandbox({"/project": folder}, variables, network="host")))
        assert any("continuation-token" in request.query for request in s3.requests)
