"""The unit under a real systemd and Debian's kernel, in an emulated machine without a network."""

import platform
import shutil

import pytest
from roots import Sandbox, first_commands, run

# The cloud kernel has NVMe and ext4 built in, so it needs no initial RAM disk.
GET_KERNEL = r"""
cd /tmp
apt-get download $(apt-cache depends linux-image-cloud-amd64 | sed -n 's/.*Depends: //p')
dpkg-deb --fsys-tarfile linux-image-*.deb | tar -x --wildcards './boot/vmlinuz-*'
rm linux-image-*.deb
"""
CHECK = r"""#!/bin/bash -ex
sudo() {{ "$@"; }}
trap 'journalctl --no-pager -u multiraft' EXIT
! systemctl is-active multiraft || exit 1
{start}
{put}
test "$({get})" = blue
pid=$(systemctl show --property MainPID --value multiraft)
grep 'Seccomp:.2' /proc/$pid/status
ls -l /proc/$pid/fd | grep io_uring
systemctl reload multiraft
dpkg --install /later/*.deb
test "$({get})" = blue
test "$(systemctl show --property MainPID --value multiraft)" = $pid
systemctl restart multiraft
test "$({get})" = blue
dpkg --remove multiraft
test -z "$(pidof multiraft)"
! journalctl -u multiraft | grep -E 'not permitted|Permission denied|Failed' || exit 1
echo ALL' 'HOLDS
"""
UNIT = """[Unit]
Requires=basic.target
After=basic.target
SuccessAction=poweroff-force
FailureAction=poweroff-force
[Service]
Type=exec
ExecStart=/check
StandardOutput=tty
"""


@pytest.mark.skipif(platform.machine() != "x86_64", reason="the emulated machine is x86-64")
def test_Node_RunsUnderItsUnit_AndKeepsAKeyOverAnUpgrade(debian12, packages, later_package, folder):
    debian12.install("systemd ./multiraft_*.deb", packages)
    debian12.shell(GET_KERNEL, Sandbox(network="host"))
    _, start, put, get = first_commands()
    root = debian12.path
    shutil.copytree(later_package, root / "later")
    (root / "check").write_text(CHECK.format(start=start, put=put, get=get))
    (root / "check").chmod(0o755)
    (root / "etc/systemd/system/check.service").write_text(UNIT)
    run("mke2fs", "-q", "-t", "ext4", "-d", root, folder / "disk", "1500M")
    console = run(
        "timeout", "1800", "qemu-system-x86_64", "-nographic", "-no-reboot", "-nic", "none",
        # The guest's clock counts instructions, so a busy host causes no timeouts in it.
        "-icount", "shift=0,sleep=off",
        "-cpu", "max", "-m", "1024", "-kernel", *root.glob("tmp/boot/vmlinuz-*"),
        "-drive", f"file={folder}/disk,format=raw,if=none,id=disk,cache=unsafe",
        "-device", "nvme,drive=disk,serial=1", "-append",
        "root=/dev/nvme0n1 rw console=ttyS0 quiet panic=-1 init=/lib/systemd/systemd "
        "systemd.unit=check.service")
    print(console)
    assert "ALL HOLDS" in console
