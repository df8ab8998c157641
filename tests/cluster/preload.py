"""Compiles the C libraries with which tests replace functions of the C library in a process."""

import pathlib
import subprocess


def preload(library: pathlib.Path, source: str) -> dict[str, str]:
    """Compiles `source` into `library`, and returns the environment variable that loads it."""
    compiler = ["cc", "-shared", "-fPIC", "-xc", "-o", str(library), "-"]
    subprocess.run(compiler, input=source, text=True, check=True)
    return {"LD_PRELOAD": str(library)}


FAILING_CLOSE = """
#define _GNU_SOURCE
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>
int close(int fd) {
  char link[40], path[4096] = "";
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  const int fails = readlink(link, path, sizeof path - 1) > 0 && strstr(path, "NAME");
  const int result = syscall(SYS_close, fd);
  return fails ? (errno = EDQUOT, -1) : result;
}
"""


def failing_close(library: pathlib.Path, name: str) -> dict[str, str]:
    """Makes close() report a lost write for each file that has `name` in its path."""
    return preload(library, FAILING_CLOSE.replace("NAME", name))
