"""What is configured without a preset. test_debian13.py also compiles it."""

import json

from roots import CHECKOUT, run


def planned(source, build):
    """The commands of a plain build."""
    run("cmake", "-S", source, "-B", build, "-G", "Ninja")
    return run("ninja", "-C", build, "-t", "commands").splitlines()


def assert_optimised_without_tests(commands):
    compiled = [line for line in commands if " -c " in line and "/mr_" in line]
    assert len(compiled) > 20
    for line in compiled:
        assert (" -O2 " in line or " -O3 " in line) and " -fPIC " in line and "-Werror" not in line
    assert [line for line in compiled if "test" in line.split(" -o ")[1].split()[0]] == []


def test_PlainBuild_IsOptimised_AndHasThePrograms(folder):
    commands = planned(CHECKOUT, folder)
    assert_optimised_without_tests(commands)
    assert sum(" -o bin/" in line for line in commands) == 3


def test_Subdirectory_GivesTheLibraryAlone_AndLeavesItsParentAsItIs(folder):
    (folder / "main.cc").write_text("int main() {}\n")
    (folder / "CMakeLists.txt").write_text(f"""
        cmake_minimum_required(VERSION 4.4)
        project(parent CXX)
        set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
        add_subdirectory({CHECKOUT} multiraft)
        add_executable(parent main.cc)
        target_link_libraries(parent PRIVATE multiraft::multiraft)""")
    commands = planned(folder, folder / "build")
    assert_optimised_without_tests(commands)
    assert [line for line in commands if "bin/multiraft" in line or "npm" in line] == []
    entries = json.loads((folder / "build/compile_commands.json").read_text())
    (own,) = (entry["command"] for entry in entries if entry["file"] == str(folder / "main.cc"))
    assert f"{CHECKOUT}/include" in own and " -W" not in own and " -O" not in own
    run("cmake", "--install", folder / "build", "--prefix", folder / "prefix")
    assert not (folder / "prefix").exists()
