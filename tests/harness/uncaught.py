# SPDX-License-Identifier: Apache-2.0
"""
uncaught.py: collects the failures that Python only prints or drops, because they happen outside of a test's main thread:

 1. An exception that ends a thread.
 2. The exception of a future whose result is never requested.
 3. A failed assertion in a handler of a gRPC server. The client only gets a status, which it may retry.
 4. Any of these, or an exception that ends the main thread, in a helper process that imports cluster.py.

cluster.py installs the hooks when it is imported, and calls check() after each test. A failure that no check() has reported sets
the exit code to 1, so benchmarks and demos are covered as well.
"""
from __future__ import annotations

import atexit
import logging
import os
import sys
import tempfile
import threading
import traceback
from collections.abc import Callable
from concurrent.futures import Future
from typing import IO, Any

REPORT_FILE = "HOLDFAST_TEST_FAILURES"  # the environment variable that tells helper processes where to report
LIBRARIES = ("threading", "grpc", "etcd3")

_failures: list[str] = []
_unread_futures: dict[Future[Any], BaseException] = {}
_helper_reports: IO[str] | None = None


def record(where: str, problem: BaseException) -> None:
    """Fails the running test, which may be in a parent process."""
    text = f"{where} failed: {problem!r}\n{''.join(traceback.format_exception(problem))}"
    _failures.append(text)
    path = os.environ.get(REPORT_FILE, "")
    if _helper_reports is None and os.access(path, os.W_OK):
        with open(path, "a", encoding="utf-8") as file:
            file.write(f"helper process {os.path.basename(sys.argv[0])}: {text}")


def check() -> None:
    """Raises an AssertionError with all failures since the last call."""
    while _unread_futures:
        record("a future", _unread_futures.popitem()[1])
    text = _helper_reports.read() if _helper_reports else ""
    while _failures:
        text += _failures.pop(0)
    if text:
        raise AssertionError(text)


def include_helpers() -> None:
    """Helper processes that start from now on report to this one."""
    global _helper_reports
    handle, os.environ[REPORT_FILE] = tempfile.mkstemp(prefix="holdfast-failures-")
    _helper_reports = open(handle, encoding="utf-8")
    atexit.register(os.remove, os.environ[REPORT_FILE])


def _is_library_shutdown(problem: BaseException) -> bool:
    """gRPC's connectivity poller and the watch thread of python3-etcd3 end with this error when their channel is closed."""
    packages = {frame.f_globals["__name__"].split(".")[0] for frame, _ in traceback.walk_tb(problem.__traceback__)}
    return isinstance(problem, ValueError) and "closed" in str(problem) and packages <= set(LIBRARIES)


def _on_thread_exception(event: Any) -> None:
    exits_in_order = isinstance(event.exc_value, SystemExit) and not event.exc_value.code
    if not exits_in_order and not _is_library_shutdown(event.exc_value):
        record(f"thread {event.thread.name}", event.exc_value)


def _on_main_exception(kind: type[BaseException], problem: BaseException, trace: Any) -> None:
    if isinstance(problem, Exception) and REPORT_FILE in os.environ:
        record("the main thread", problem)
    else:
        sys.__excepthook__(kind, problem, trace)


def _on_grpc_server_log(line: logging.LogRecord) -> bool:
    if line.exc_info and isinstance(line.exc_info[1], AssertionError):
        record("a gRPC handler", line.exc_info[1])
    return True


def _on_exit() -> None:
    try:
        check()
    except AssertionError as problem:
        sys.stdout.flush()
        print(problem, file=sys.stderr, flush=True)
        os._exit(1)  # an exit handler has no other way to change the exit code


def _track_futures() -> None:
    """concurrent.futures has no hook for an exception that is never read, so this wraps three methods of Future."""
    set_exception = Future.set_exception

    def failing(future: Future[Any], problem: BaseException) -> None:
        _unread_futures[future] = problem
        set_exception(future, problem)

    def reading(method: Callable[..., Any]) -> Callable[..., Any]:
        def read(future: Future[Any], timeout: float | None = None) -> Any:
            try:
                return method(future, timeout)
            finally:
                _unread_futures.pop(future, None)
        return read

    for name, wrapper in (("set_exception", failing), ("result", reading(Future.result)), ("exception", reading(Future.exception))):
        setattr(Future, name, wrapper)


def install() -> None:
    """Call it before any atexit.register(): handlers run in reverse order, and this one may skip those after it."""
    threading.excepthook = _on_thread_exception
    sys.excepthook = _on_main_exception
    logging.getLogger("grpc._server").addFilter(_on_grpc_server_log)
    _track_futures()
    atexit.register(_on_exit)
