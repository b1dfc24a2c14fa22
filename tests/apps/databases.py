# SPDX-License-Identifier: Apache-2.0
"""
databases.py: PostgreSQL servers under Patroni, all on loopback, with a holdfast cluster as their store. PostgreSQL refuses to
run as root, so root starts them as the user postgres.

Patroni's child PostgreSQL outlives a Patroni that is killed. So each server ends both, by the process ids that it knows.
"""
from __future__ import annotations

import glob
import json
import os
import pwd
import shutil
import signal
import subprocess
import tempfile
import threading
import urllib.request
from collections.abc import Iterator

import psycopg2

from harness import cluster as e2e

LIMIT_S = 180.0  # initdb, base backups and Patroni's own time-outs come one after the other
TTL_S = 20  # of the leader's key; Patroni takes no less

SETTINGS = """
scope: apps
name: {name}
restapi:
  listen: 127.0.0.1:{rest_port}
  connect_address: 127.0.0.1:{rest_port}
etcd3:
  hosts: [{hosts}]
bootstrap:
  dcs:
    ttl: {ttl_s}
    loop_wait: 1
    retry_timeout: 3
    synchronous_mode: true
    postgresql:
      use_pg_rewind: true
      parameters:
        wal_keep_size: 256MB
  initdb: [no-sync, {{encoding: UTF8}}, {{locale: C}}, {{auth: trust}}]
  pg_hba:
    - local all all trust
    - host all all 127.0.0.1/32 trust
    - host replication all 127.0.0.1/32 trust
postgresql:
  listen: 127.0.0.1:{port}
  connect_address: 127.0.0.1:{port}
  data_dir: {directory}/data
  bin_dir: {programs}
  pgpass: {directory}/pgpass
  remove_data_directory_on_diverged_timelines: true
  authentication:
    superuser: {{username: postgres}}
    replication: {{username: replicator}}
  parameters:
    unix_socket_directories: '{directory}'
    fsync: 'off'  # processes are killed here, never the machine
    shared_buffers: 16MB
"""


def as_postgres() -> list[str]:
    """Words in front of a command, so that it may run PostgreSQL and ends in order with this process."""
    words = ["setpriv", "--pdeathsig", "TERM"]
    if os.getuid() == 0:
        words += ["--reuid", "postgres", "--regid", "postgres", "--init-groups"]
    return words


class Server:
    """One PostgreSQL and its Patroni."""

    def __init__(self, name: str, directory: str, stores: list[str]) -> None:
        self.name = name
        self.port, self.rest_port = e2e.free_port(), e2e.free_port()
        self.directory = os.path.join(directory, name)
        os.mkdir(self.directory, 0o700)
        programs = sorted(glob.glob("/usr/lib/postgresql/*/bin"))[-1]
        self.config = os.path.join(self.directory, "patroni.yml")
        with open(self.config, "w", encoding="utf-8") as file:
            file.write(SETTINGS.format(name=name, rest_port=self.rest_port, port=self.port, hosts=", ".join(stores),
                                       directory=self.directory, programs=programs, ttl_s=TTL_S))
        if os.getuid() == 0:
            user = pwd.getpwnam("postgres")
            for path in (self.directory, self.config):
                os.chown(path, user.pw_uid, user.pw_gid)
        self.process: subprocess.Popen[bytes] | None = None

    def start(self) -> None:
        with open(os.path.join(self.directory, "log"), "ab") as log:
            self.process = subprocess.Popen([*as_postgres(), "patroni", self.config], cwd=self.directory, stdout=log,
                                            stderr=log, env={"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"})

    def postmaster(self) -> int | None:
        """The process id of PostgreSQL, which wrote it into its own directory."""
        try:
            with open(os.path.join(self.directory, "data", "postmaster.pid"), encoding="ascii") as file:
                pid = int(file.readline())
            os.kill(pid, 0)
            return pid
        except (OSError, ValueError):
            return None

    def kill(self) -> None:
        """Both at once, as if the machine were gone."""
        pid = self.postmaster()
        if self.process is not None:
            self.process.kill()
            self.process.wait()
        if pid is not None:
            os.kill(pid, signal.SIGKILL)
            e2e.wait_until(lambda: self.postmaster() is None, f"{self.name}'s PostgreSQL is gone")

    def stop(self) -> None:
        if self.process is not None and self.process.poll() is None:
            self.process.terminate()
            try:
                self.process.wait(LIMIT_S)
            except subprocess.TimeoutExpired:
                pass
        self.kill()

    def log_end(self) -> str:
        with open(os.path.join(self.directory, "log"), encoding="utf-8", errors="replace") as file:
            return f"---- {self.name}\n" + "".join(file.readlines()[-40:])


class Databases:
    """Three servers; context manager."""

    def __init__(self, stores: list[str]) -> None:
        self.directory = tempfile.mkdtemp(prefix="holdfast-patroni-")
        os.chmod(self.directory, 0o755)
        self.servers = [Server(f"pg{i}", self.directory, stores) for i in range(3)]

    def __enter__(self) -> Databases:
        try:
            for server in self.servers:
                server.start()
        except BaseException as problem:
            self.__exit__(problem)
            raise
        return self

    def __exit__(self, failure: object = None, *_: object) -> None:
        for server in self.servers:
            if failure is not None and server.process is not None:
                e2e.say(server.log_end())
            if server.process is not None and server.process.poll() is None:
                server.process.terminate()  # all at once, each is waited for below
        for server in self.servers:
            server.stop()
        shutil.rmtree(self.directory, ignore_errors=True)

    def __iter__(self) -> Iterator[Server]:
        return iter(self.servers)

    def members(self) -> dict[str, dict[str, str]]:
        """What Patroni says of each server, from the first one that answers."""
        for server in self.servers:
            try:
                status, body, _ = e2e.http_get(f"127.0.0.1:{server.rest_port}", "/cluster")
            except OSError:
                continue
            if status == 200:
                return {member["name"]: member for member in json.loads(body)["members"]}
        return {}

    def leader(self) -> Server | None:
        """The server that Patroni lets take writes. Each is asked about itself, since the store may be away."""
        for server in self.servers:
            try:
                if e2e.http_get(f"127.0.0.1:{server.rest_port}", "/primary")[0] == 200:
                    return server
            except OSError:
                continue
        return None

    def wait_whole(self, leader_is_not: Server | None = None) -> Server:
        """One leader, a synchronous standby and another replica, all of the leader's timeline; the leader."""
        def look() -> Server | None:
            members = self.members().values()
            roles = sorted(member["role"] for member in members)
            states = {member["state"] for member in members}
            timelines = {member.get("timeline") for member in members}
            whole = roles == ["leader", "replica", "sync_standby"] and states <= {"running", "streaming"}
            leader = self.leader()
            return leader if whole and len(timelines) == 1 and leader is not leader_is_not else None

        return e2e.wait_until(look, "a leader and two replicas that follow it", LIMIT_S, 0.2)

    def switch_over(self, leader: Server) -> None:
        """Ask Patroni to let another server lead."""
        request = urllib.request.Request(f"http://127.0.0.1:{leader.rest_port}/switchover",
                                         json.dumps({"leader": leader.name}).encode(), {"Content-Type": "application/json"})
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(request, timeout=LIMIT_S) as answer:
            assert answer.status == 200, answer.read()

    def connect(self, **more: str) -> psycopg2.extensions.connection:
        """To the server that takes writes, or as `more` says."""
        ports = ",".join(str(server.port) for server in self.servers)
        settings = {"host": ",".join(["127.0.0.1"] * len(self.servers)), "port": ports, "user": "postgres",
                    "dbname": "postgres", "connect_timeout": "5", "target_session_attrs": "read-write", **more}
        connection = psycopg2.connect(**settings)
        connection.autocommit = True
        return connection


class Writer:
    """Inserts one number after the other, wherever writes are taken, and remembers which were acknowledged."""

    def __init__(self, databases: Databases) -> None:
        self.databases = databases
        self.acknowledged: list[int] = []
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._run)

    def __enter__(self) -> Writer:
        with self.databases.connect() as connection, connection.cursor() as cursor:
            cursor.execute("CREATE TABLE numbers(number integer PRIMARY KEY)")
        self._thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._thread.join()

    def _run(self) -> None:
        number = 0
        while not self._stop.is_set():
            try:
                connection = self.databases.connect()
                try:
                    with connection.cursor() as cursor:
                        while not self._stop.is_set():
                            number += 1  # one whose fate is unknown is not tried again
                            cursor.execute("INSERT INTO numbers VALUES (%s)", (number,))
                            self.acknowledged.append(number)
                            self._stop.wait(0.005)
                finally:
                    connection.close()
            except psycopg2.Error:
                self._stop.wait(0.1)

    def wait_progress(self) -> None:
        """A write that began after this call is acknowledged."""
        seen = len(self.acknowledged)
        e2e.wait_until(lambda: len(self.acknowledged) > seen + 1, "writes are taken", LIMIT_S)

    def missing(self) -> set[int]:
        """Acknowledged numbers that the leader does not have."""
        with self.databases.connect() as connection, connection.cursor() as cursor:
            cursor.execute("SELECT number FROM numbers")
            return set(self.acknowledged) - {row[0] for row in cursor.fetchall()}
