# SPDX-License-Identifier: Apache-2.0
"""
ranks.py: translates between the revisions of a cluster with partitions, which have gaps, and etcd's.

The rank of a revision is etcd's revision after the same changes: 1 for the empty store, and one more for each change.
Requests are drawn with ranks, and answers are compared with ranks. The translation also checks three promises:

 1. The revision of a change is greater than every revision in an earlier answer.
 2. A key's create and mod revisions are exactly those in the headers of the changes.
 3. A revision in a gap stands for the change before it. Reads ask for such a revision if an answer has shown one.
"""
from __future__ import annotations

import bisect
import copy
import threading
from collections.abc import Iterator
from typing import Any

from compare import Difference

FUTURE = 1 << 50
EXACT = ("create_revision", "mod_revision", "rev")
IN_ANSWERS = (*EXACT, "revision", "compact_revision", "hash_revision")
LOWER_BOUNDS = ("min_mod_revision", "min_create_revision", "start_revision")
IN_REQUESTS = (*EXACT, *LOWER_BOUNDS, "revision", "max_mod_revision", "max_create_revision")


def fields(message: Any, names: tuple[str, ...]) -> Iterator[tuple[Any, str, int]]:
    """(owner, name, value) of the positive fields with these names, at any depth of a message, a JSON value or a list."""
    if isinstance(message, dict):
        parts = list(message.items())
    elif hasattr(message, "ListFields"):
        parts = [(field.name, value) for field, value in message.ListFields()]
    elif hasattr(message, "extend"):
        parts = [("", part) for part in message]
    else:
        return
    for name, value in parts:
        if name not in names:
            yield from fields(value, names)
        elif int(value) > 0:
            yield message, name, int(value)


def _set(owner: Any, name: str, value: int) -> None:
    if isinstance(owner, dict):
        owner[name] = type(owner[name])(value)
    else:
        setattr(owner, name, value)


def raise_headers(answer: Any, rank: int) -> bool:
    """Sets older headers to this rank, unless they are older than a key in the answer. True if there was one."""
    least = max((value for _, _, value in fields(answer, EXACT)), default=1)
    older = [header for header, _, value in fields(answer, ("revision",)) if least <= value < rank]
    for header in older:
        _set(header, "revision", rank)
    return bool(older)


class Ranks:
    def __init__(self) -> None:
        self.changes = [0, 1]  # the revision of each rank
        self.shown = [0, 1]  # the greatest revision of each rank that an answer had
        self.settled = threading.Event()  # clear while a change is under way, whose events cannot be translated yet
        self.settled.set()

    @property
    def newest(self) -> int:
        return len(self.changes) - 1

    def add(self, revision: int) -> None:
        """The store has changed at this revision."""
        if revision <= self.shown[-1]:
            raise Difference(f"holdfast: a change has revision {revision}, but an earlier answer had {self.shown[-1]}")
        self.shown.append(revision)
        self.changes.append(revision)

    def rank(self, revision: int, exact: bool = False) -> int:
        rank = bisect.bisect_right(self.changes, revision) - 1
        if exact and self.changes[rank] != revision:
            raise Difference(f"holdfast: a key has revision {revision}, but the nearest changes have {self.changes[rank:rank + 2]}")
        self.shown[rank] = max(self.shown[rank], revision)
        return rank

    def revision(self, rank: int, lower_bound: bool = False) -> int:
        if rank <= self.newest:
            return self.changes[rank]
        return self.shown[-1] + 1 if lower_bound and rank == self.newest + 1 else FUTURE

    def to_revisions(self, request: Any) -> Any:
        """A translated copy of a request."""
        request = copy.deepcopy(request)
        for owner, name, rank in fields(request, IN_REQUESTS):
            in_gap = owner.DESCRIPTOR.name == "RangeRequest" and name == "revision" and rank <= self.newest
            setattr(owner, name, self.shown[rank] if in_gap else self.revision(rank, name in LOWER_BOUNDS))
        return request

    def to_ranks(self, answer: Any) -> None:
        """Translates an answer in place."""
        for owner, name, revision in fields(answer, IN_ANSWERS):
            _set(owner, name, self.rank(revision, name in EXACT))
