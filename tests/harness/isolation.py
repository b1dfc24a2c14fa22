# SPDX-License-Identifier: Apache-2.0
"""
isolation.py: keeps a test away from the network, and from a holdfast that is installed on the machine.

    isolation.py COMMAND...   runs the command in isolation, or as it is if the machine allows none
    isolation.py              prints why the machine allows none

An isolated process has a network namespace with nothing but loopback. In its mount namespace, /etc and /var/lib have all entries
of the machine except `holdfast`. New entries there stay in memory. /run is empty, since its sockets lead to the machine's services.

An ordinary user gets these namespaces through a user namespace, and stays the same user without further rights.
"""
from __future__ import annotations

import ctypes
import fcntl
import os
import pathlib
import signal
import socket
import struct
import sys
from collections.abc import Callable
from typing import Any

MARK = "/run/holdfast-test-is-isolated"
CLONE_NEWNS, CLONE_NEWUSER, CLONE_NEWNET = 0x20000, 0x10000000, 0x40000000
MS_BIND, MS_REC, MS_PRIVATE = 0x1000, 0x4000, 0x40000
SIOCSIFFLAGS, IFF_UP = 0x8914, 1

_libc = ctypes.CDLL(None, use_errno=True)


def _check(result: int, what: str) -> None:
    if result != 0:
        raise OSError(f"{what}: {os.strerror(ctypes.get_errno())}")


def _mount(source: str, target: str, kind: str, flags: int, options: str = "") -> None:
    _check(_libc.mount(os.fsencode(source), os.fsencode(target), kind.encode(), ctypes.c_ulong(flags), options.encode()), f"mount {target}")


def _cover(folder: str, keep: Callable[[str], bool]) -> None:
    """Puts a folder in memory over this one. The entries to keep are mounted into it."""
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    _mount("tmpfs", folder, "tmpfs", 0, "mode=755")
    for name in filter(keep, os.listdir(handle)):
        old, new = pathlib.Path(f"/proc/self/fd/{handle}", name), pathlib.Path(folder, name)
        if old.is_symlink():
            new.symlink_to(old.readlink())
            continue
        if old.is_dir():
            new.mkdir()
        else:
            new.touch()
        _mount(str(old), str(new), "", MS_BIND | MS_REC)
    os.close(handle)


def _isolate() -> None:
    """The process must have only one thread. After an OSError it is of no use."""
    user, group = os.geteuid(), os.getegid()
    # Root takes no user namespace, in which tests could not become other users.
    _check(_libc.unshare(CLONE_NEWNET | CLONE_NEWNS | (CLONE_NEWUSER if user != 0 else 0)), "unshare")
    if user != 0:
        for name, text in (("setgroups", "deny"), ("uid_map", f"{user} {user} 1"), ("gid_map", f"{group} {group} 1")):
            pathlib.Path("/proc/self", name).write_text(text, encoding="ascii")
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", IFF_UP))
    _mount("", "/", "", MS_REC | MS_PRIVATE)
    needed = [os.path.realpath(path) + "/" for path in (__file__, ".", os.environ.get("TMPDIR", "/tmp"))]
    _cover("/run", lambda name: any(path.startswith(f"/run/{name}/") for path in needed))
    _cover("/var/lib", lambda name: name != "holdfast")
    _cover("/etc", lambda name: name not in ("holdfast", "netns", "resolv.conf"))
    pathlib.Path("/etc/resolv.conf").write_text("nameserver 127.0.0.1\n", encoding="ascii")
    pathlib.Path(MARK).touch()


def inside() -> bool:
    return os.path.exists(MARK)


def why_not() -> str:
    """Why the machine allows no isolation; empty if it does. A child tries it, because a failed attempt cannot be undone."""
    reader, writer = os.pipe()
    child = os.fork()
    if child == 0:
        try:
            _isolate()
        except OSError as problem:
            os.write(writer, f"this machine allows no namespaces for tests ({problem})".encode())
        finally:
            os._exit(0)
    os.close(writer)
    os.waitpid(child, 0)
    with open(reader, encoding="utf-8") as answer:
        return answer.read()


def required(test: Any) -> Any:
    """Marks a test or a class that runs commands of the manual. Outside of isolation, the program starts again inside, or skips it."""
    if inside():
        return test
    if reason := why_not():
        import unittest  # pylint: disable=import-outside-toplevel

        return unittest.skip(reason)(test)
    os.execv(sys.executable, [sys.executable, __file__, sys.executable, *sys.orig_argv[1:]])


def main(command: list[str]) -> None:
    reason = why_not()
    if not command:
        print(reason, end="")
        return
    if not reason:
        _isolate()
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, and the command would inherit that
        signal.signal(number, signal.SIG_DFL)
    os.execvp(command[0], command)


if __name__ == "__main__":
    main(sys.argv[1:])
