"""The packages in a clean Debian 12. No systemd runs here; test_boot.py has one."""

import shutil

from roots import CHECKOUT, Root, Sandbox, first_commands, first_program, run
from toolchain import with_toolchain

# Starts the unit's command as its user. The node is killed when the script ends.
PRELUDE = r"""
sudo() { "$@"; }
systemctl() {
  local command=$(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/multiraft.service)
  : >/tmp/log
  STATE_DIRECTORY=/var/lib/multiraft setpriv --reuid multiraft --regid multiraft --clear-groups \
    sh -c "exec $command" 2>>/tmp/log &
  until grep -q '"event":"ready"' /tmp/log; do kill -0 $!; sleep 0.1; done
}
trap '[ $? = 0 ] || cat /tmp/log' EXIT
"""


def test_Readme_HasTheCommandsThatAreChecked():
    readme = (CHECKOUT / "README.md").read_text()
    assert [command for command in first_commands() if command not in readme] == []


def test_Package_StoresAKey_AndKeepsItOverAnUpgradeAndAPurge(debian12, packages, later_package):
    install, start, put, get = first_commands()
    assert install == "sudo apt install ./multiraft_*.deb"
    debian12.install("./multiraft_*.deb", packages)
    assert debian12.shell("\n".join([PRELUDE, start, put, get])).split()[-1] == "blue"

    settings = debian12.path / "etc/multiraft/multiraft.conf"
    token = debian12.path / "etc/multiraft/security/admin.token"
    settings.write_text(settings.read_text() + "labels = zone=b\n")
    before = settings.read_text(), token.read_text()
    assert token.stat().st_mode & 0o077 == 0
    assert "+1" in debian12.install("./multiraft_*.deb", later_package)
    assert (settings.read_text(), token.read_text()) == before
    assert debian12.shell("\n".join([PRELUDE, start, get])).strip() == "blue"

    assert "is kept" in debian12.shell("dpkg --purge multiraft")
    assert not settings.parent.exists()
    debian12.install("./multiraft_*.deb", packages)
    assert debian12.shell("\n".join([PRELUDE, start, get])).strip() == "blue"


def test_Library_LinksIntoAProgram_AndIntoASharedObject(debian12, packages):
    debian12.install("./libmultiraft-dev_*.deb libc6-dev binutils make", packages)
    (debian12.path / "tmp/auction.cc").write_text(first_program())
    (debian12.path / "tmp/CMakeLists.txt").write_text("""
        cmake_minimum_required(VERSION 4.4)
        project(auction CXX)
        set(CMAKE_CXX_STANDARD 20)
        find_package(multiraft REQUIRED)
        add_library(auction SHARED auction.cc)
        target_link_libraries(auction PRIVATE multiraft::multiraft)""")
    said = debian12.shell("""
        cd /tmp; cmake -B build; cmake --build build
        c++ -Lbuild -lauction -Wl,-rpath,/tmp/build -o by_cmake
        c++ build/CMakeFiles/auction.dir/*.o $(pkg-config --libs multiraft) -o by_pkg_config
        ./by_cmake state; ./by_pkg_config state""", with_toolchain(Sandbox()))
    assert "highest: 10" in said and "highest: 20" in said


def test_Archive_NeedsNothingButGlibc(packages, folder):
    """The root has a shell, and the libraries of glibc."""
    base, root = Root.cached("bookworm"), Root(folder / "root")
    files = base.shell(r"dpkg --listfiles libc6 | grep '\.so\.[0-9]$'").split()
    for name in [*files, "/bin/dash"]:
        (root.path / name[1:]).parent.mkdir(parents=True, exist_ok=True)
        run("cp", base.path / base.shell(f"realpath {name}").strip()[1:], root.path / name[1:])
    for name in ("proc", "opt", "etc"):
        (root.path / name).mkdir()
    shutil.copy(base.path / "etc/nsswitch.conf", root.path / "etc")
    (root.path / "etc/hosts").write_text("127.0.0.1 localhost\n")
    run("tar", "-xf", *packages.glob("*.tar.gz"), "-C", root.path / "opt", "--strip-components=1")
    script = """
        export PATH=/opt/bin MULTIRAFTCTL_SECURITY_DIR=/security
        multiraftctl security init /security
        multiraft -id 1 -state_dir /state -security_dir /security -workers 1 2>/log &
        until multiraftctl cluster status; do kill -0 $!; done
        multiraftctl put colour blue
        multiraftctl get colour
        kill $!; wait $!
        multiraft-log verify /state"""
    said = run(*root.command(["dash", "-ec", script], Sandbox(mounts={"/dev": base.path / "dev"})))
    assert "blue" in said and "damage: none" in said
