# SPDX-License-Identifier: Apache-2.0
"""
watches.py: watch streams open on both sides at once, and when their events can be compared.

One more watcher on the oracle watches the whole store from its first revision. Its events, the log, show which events are due.
A check waits until both sides have delivered as many events to each watcher as the log says, then compares
them one by one: type, kv, prev_kv. An event too many shows at the next check; one too few ends the wait.

 1. Neither system promises how it divides history into responses, and a live watcher that lags is served from history.
    So events are compared without their responses. Each side alone must keep two rules: header.revision is not below the
    events, and only a watcher that asked for fragments gets them. test_scenarios.py has watchers that keep up.
 2. Before a compaction and before a progress request every watcher must have reached the present, or the
    answer depends on the server's pace. A probe on the stream shows it: a further watcher on history,
    served after those that were there before.
 3. Events *at* the compacted revision are compared by the known difference "tombstone".
 4. A watcher with a negative start revision is cancelled at once where it is taken. etcd 3.4 looks at those that are
    behind every tenth of a second and may have found it compacted by then: it answers the cancel and that.
"""
from __future__ import annotations

import bisect
import queue
import threading
import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import grpc

from compare import Difference
from ops import METHODS, pb
from sides import Answer

if TYPE_CHECKING:
    from differences import Known
    from sides import Side

Row = list[tuple[int, bool, Any]]  # revision of the response's header, whether it is a fragment, event

# The first watch id of probes; each has its own, as etcd keeps that of a watcher cancelled as compacted.
PROBE = 1 << 60
# Keys that one operation changes, at most.
EDGE_MAX = 1000
# How long an event may take; only a broken program needs as long.
EVENT_LIMIT_S = 30


class Stream:
    """One watch call to one node; a thread takes its responses apart."""

    def __init__(self, side: Side, node: int, user: str | None = None) -> None:
        self.side = side
        self.node = side.node(node)
        self._requests: queue.SimpleQueue[Any] = queue.SimpleQueue()
        self._changed = threading.Condition()
        self.control: list[Any] = []  # created and cancelled, in order
        self.progress: list[Any] = []
        self.negative: set[int] = set()  # watch ids asked for with a negative start revision
        self.events: dict[int, Row] = {}  # watch id: list of (response header revision, fragment, event)
        self.ended: str | None = None
        method = METHODS["Watch"]
        call = side.clients[self.node].channel.stream_stream(
            method.path, request_serializer=lambda m: m.SerializeToString(),
            response_deserializer=method.answer.FromString)
        self._call = call(iter(self._requests.get, None), metadata=side.credentials(user))
        self._thread = threading.Thread(target=self._read, daemon=True)
        self._thread.start()

    def send(self, request: Any) -> None:
        self._requests.put(self.side.translated(request))

    def _read(self) -> None:
        try:
            for response in self._call:
                self.side.own(self.node, response)
                if self.side.ranks:
                    self.side.ranks.settled.wait()
                    self.side.ranks.to_ranks(response)
                with self._changed:
                    self._take(response)
                    self._changed.notify_all()
            problem = "ended in order"
        except grpc.RpcError as error:
            problem = f"{error.code()}: {error.details()}"
        except Exception as error:  # pylint: disable=broad-except  (shown where the stream is waited for)
            problem = repr(error)
        with self._changed:
            self.ended = problem
            self._changed.notify_all()

    def _take(self, response: Any) -> None:
        if response.canceled and response.compact_revision and response.watch_id in self.negative:
            return  # etcd 3.4 says "from now" and then, if it comes to it before the cancel, "compacted" (4)
        if response.created or response.canceled:
            if response.created and not response.canceled:
                self.events[response.watch_id] = []
            self.control.append(response)
        elif response.events:
            row = self.events.setdefault(response.watch_id, [])
            row.extend((response.header.revision, response.fragment, event) for event in response.events)
        elif response.watch_id == -1:
            self.progress.append(response)

    def wait(self, condition: Callable[[Stream], object], what: str) -> None:
        end = time.monotonic() + EVENT_LIMIT_S
        with self._changed:
            while not condition(self):
                left = end - time.monotonic()
                if self.ended is not None:
                    raise Difference(f"{self.side.name}: the watch stream {self.ended}, but was to bring {what}")
                if left <= 0:
                    raise Difference(f"{self.side.name}: the watch stream did not bring {what} in {EVENT_LIMIT_S} s")
                self._changed.wait(left)

    def close(self) -> None:
        self._call.cancel()
        self._requests.put(None)
        self._thread.join(EVENT_LIMIT_S)


class Watcher:
    def __init__(self, create: Any, floor: int, edge: bool) -> None:
        self.edge = edge  # begins at the compacted revision, which is `floor`
        self.key = create.key or b"\0"
        self.range_end = create.range_end
        self.filters = set(create.filters)
        self.floor = floor  # events after this revision are due
        self.fragment = create.fragment
        self.due = 0
        self.seen = [0, 0]
        self.log_position: int | None = None

    def __str__(self) -> str:
        return (f"key {self.key!r} range_end {self.range_end!r} filters {sorted(self.filters)} events after revision "
                f"{self.floor}{' and puts at it' if self.edge else ''}")

    def wants(self, event: tuple[int, bytes, int]) -> bool:
        kind, key, _ = event
        if kind in self.filters:
            return False
        if not self.range_end:
            return key == self.key
        return key >= self.key and (self.range_end == b"\0" or key < self.range_end)


class Pair:
    """One stream on each side."""

    def __init__(self, left: Side, right: Side, node: int, user: str | None) -> None:
        self.streams = (Stream(left, node, user), Stream(right, node, user))
        self.node = node
        self.user = user
        self.watchers: dict[int, Watcher] = {}
        self.unsynced = False
        self.controls = [0, 0]
        self.probe = PROBE
        self.future: dict[int, int] = {}  # start revisions in the future, by watch id

    def control(self) -> list[Answer]:
        """The next created or cancelled of each side, as Answers."""
        answers = []
        for i, stream in enumerate(self.streams):
            want = self.controls[i] + 1
            stream.wait(lambda s: len(s.control) >= want, "an answer to the request")
            self.controls[i] = want
            answers.append(Answer(0, "", stream.control[want - 1]))
        return answers

    def close(self) -> None:
        for stream in self.streams:
            stream.close()


class Watching:
    def __init__(self, left: Side, right: Side, known: Known) -> None:
        self.left = left
        self.right = right
        self.known = known
        self.pairs: dict[int, Pair] = {}
        self._reference: Stream | None = None
        self.log: list[tuple[int, bytes, int]] = []  # (type, key, revision)
        self.log_revisions: list[int] = []

    def start(self) -> None:
        """Watch the log. Called on an empty store, so that no history has to be caught up with."""
        if self._reference is None:
            self._reference = Stream(self.left, 0)
            self._reference.send(pb.WatchRequest(create_request=pb.WatchCreateRequest(
                key=b"\0", range_end=b"\0")))
            self._reference.wait(lambda s: s.control, "created")

    def open(self, slot: int, node: int, user: str | None) -> None:
        self.pairs[slot] = Pair(self.left, self.right, node, user)

    def close(self, slot: int) -> None:
        self.pairs.pop(slot).close()

    def request(self, slot: int, request: Any) -> None:
        for stream in self.pairs[slot].streams:
            stream.send(request)

    def created(self, slot: int, create: Any, answer: Answer, revision: int, compacted: int) -> None:
        """The oracle's answer to a create: note the watcher and what is due to it."""
        pair = self.pairs[slot]
        start = create.start_revision
        edge = 0 < start == compacted
        floor = answer.message.header.revision if start <= 0 else start if edge else start - 1
        watcher = Watcher(create, floor, edge)
        pair.watchers[answer.message.watch_id] = watcher
        if 0 < start <= revision:
            pair.unsynced = True
        if start > revision:
            pair.future[answer.message.watch_id] = start

    def forget(self, slot: int, watch_id: int) -> None:
        self.pairs[slot].watchers.pop(watch_id, None)
        self.pairs[slot].future.pop(watch_id, None)

    # ---- checks

    def check(self, revision: int, compacted: int) -> None:
        """Wait for what is due up to `revision` and compare it."""
        if not self.pairs:
            return
        if revision > 1:
            self._reference.wait(lambda s: s.events.get(0) and s.events[0][-1][2].kv.mod_revision >= revision,
                                 f"the log up to revision {revision}")
        for _, _, event in self._reference.events.get(0, ())[len(self.log):]:
            self.log.append((event.type, event.kv.key, event.kv.mod_revision))
            self.log_revisions.append(event.kv.mod_revision)
        for slot, pair in sorted(self.pairs.items()):
            for watch_id, watcher in sorted(pair.watchers.items()):
                self._check_watcher(slot, pair, watch_id, watcher)
            if pair.unsynced:
                self._probe(slot, pair, revision, compacted)
            for i, stream in enumerate(pair.streams):
                if len(stream.control) > pair.controls[i]:
                    first = pair.controls[i]
                    told = "\n".join(str(answer) for answer in stream.control[max(0, first - 3):first])
                    raise Difference(f"{stream.side.name}, slot {slot}: not asked for: {stream.control[first]}\n"
                                     f"and before it:\n{told}")

    def _check_watcher(self, slot: int, pair: Pair, watch_id: int, watcher: Watcher) -> None:
        if watcher.log_position is None:
            watcher.log_position = bisect.bisect_right(self.log_revisions, watcher.floor)
            if watcher.edge:
                watcher.due += self._due_at(watcher)
        while watcher.log_position < len(self.log):
            event = self.log[watcher.log_position]
            watcher.due += event[2] > watcher.floor and watcher.wants(event)
            watcher.log_position += 1
        rows = []
        for i, stream in enumerate(pair.streams):
            def arrived(s: Stream) -> bool:
                events = s.events.get(watch_id, ())
                edge = sum(1 for _, _, e in events[:EDGE_MAX] if e.type and e.kv.mod_revision <= watcher.floor)
                return len(events) - edge >= watcher.due
            stream.wait(arrived, f"event {watcher.due} of watcher {watch_id} in slot {slot} ({watcher})")
            events = stream.events.get(watch_id, [])
            rows.append(events[watcher.seen[i]:])
            watcher.seen[i] = len(events)
            self._check_form(stream, watch_id, watcher, rows[i])
        left, right = rows
        if watcher.edge and any(row and row[0][2].kv.mod_revision <= watcher.floor for row in (left, right)):
            left, right = self._take_edge(watcher.floor, left), self._take_edge(watcher.floor, right)
        if len(left) == len(right) and all(a[2] == b[2] for a, b in zip(left, right)):
            return
        if self.right.bounds and self._by_partition(left) == [event for _, _, event in right]:
            self.known.count("partition-events")
            return
        if not self.known.watch_events(watcher, [e for _, _, e in left], [e for _, _, e in right]):
            first = next((i for i, (a, b) in enumerate(zip(left, right)) if a[2] != b[2]), min(len(left), len(right)))
            raise Difference(f"watcher {watch_id} in slot {slot} ({watcher}) got other events, the first of them number "
                             f"{first} of {len(left)} and {len(right)} since the last check:\n"
                             f"{self.left.name}: {_shown(left, first)}\n{self.right.name}: {_shown(right, first)}")

    def _by_partition(self, row: Row) -> list[Any]:
        return sorted((event for _, _, event in row), key=lambda e: (e.kv.mod_revision, bisect.bisect_right(self.right.bounds, e.kv.key)))

    def _due_at(self, watcher: Watcher) -> int:
        """Puts at the compacted revision that were not undone in it; deletions there are not counted on."""
        last = {}
        for event in self.log[bisect.bisect_left(self.log_revisions, watcher.floor):watcher.log_position]:
            last[event[1]] = event
        return sum(1 for event in last.values() if event[0] == 0 and watcher.wants(event))

    def _take_edge(self, floor: int, row: Row) -> Row:
        """Without deletions at the compacted revision: see the known difference "tombstone"."""
        kept = [r for r in row if r[2].kv.mod_revision > floor or r[2].type == 0]
        if len(kept) != len(row):
            self.known.count("tombstone")
        return kept

    def _check_form(self, stream: Stream, watch_id: int, watcher: Watcher, row: Row) -> None:
        """What one side promises by itself about its responses."""
        for header_revision, fragment, event in row:
            at = event.kv.mod_revision
            if header_revision < at:
                raise Difference(f"{stream.side.name}: watcher {watch_id}: header.revision {header_revision} "
                                 f"with an event of revision {at}")
            if fragment and not watcher.fragment:
                raise Difference(f"{stream.side.name}: watcher {watch_id} got a fragment and did not ask for it")

    def _probe(self, slot: int, pair: Pair, revision: int, compacted: int) -> None:
        """Every watcher of the stream has reached the present (2)."""
        pair.probe += 1
        probe = pair.probe
        create = pb.WatchCreateRequest(key=b"\0", range_end=b"\0", watch_id=probe,
                                       start_revision=1 if compacted > 1 else max(revision, 1))
        self.request(slot, pb.WatchRequest(create_request=create))
        pair.control()
        if compacted > 1:
            pair.control()  # cancelled as compacted
        else:
            for stream in pair.streams:
                if revision > 1:
                    stream.wait(lambda s: s.events.get(probe), "the probe's event")
            self.request(slot, pb.WatchRequest(cancel_request=pb.WatchCancelRequest(watch_id=probe)))
            pair.control()
        pair.unsynced = False

    def expects_progress(self, slot: int, revision: int) -> bool:
        pair = self.pairs[slot]
        return bool(pair.watchers) and not any(start > revision for start in pair.future.values())

    def stop(self) -> None:
        for slot in list(self.pairs):
            self.close(slot)
        if self._reference is not None:
            self._reference.close()


def _shown(row: Row, first: int, most: int = 6) -> str:
    """Some events from number `first` on."""
    text = []
    for _, _, event in row[first:first + most]:
        part = f"{'DELETE' if event.type else 'PUT'} {event.kv.key[:40]!r}@{event.kv.mod_revision}"
        if not event.type:
            part += f" created {event.kv.create_revision} version {event.kv.version} lease {event.kv.lease} {event.kv.value[:20]!r}"
        if event.HasField("prev_kv"):
            part += f" before {event.prev_kv.create_revision}/{event.prev_kv.mod_revision}/{event.prev_kv.version} " \
                    f"lease {event.prev_kv.lease} {event.prev_kv.value[:20]!r}"
        text.append(part)
    return ", ".join(text) or "nothing"
