# SPDX-License-Identifier: Apache-2.0
"""traffic.py: clients that write new keys through a Service, never retry, and remember what was acknowledged."""
from __future__ import annotations

import base64
import http.client
import pathlib
import ssl
import threading
from collections.abc import Callable, Sequence

import grpc

import kube
from harness import rpc

PORT = 2379
TIMEOUT_S = 10
PAUSE_S = 0.01
FAILURE_PAUSE_S = 0.2


class Traffic:
    """
    A context manager. Its writers use gRPC, HTTP/1.1 with and without keep-alive, and etcdctl.

    ca_file   for TLS; "": plaintext
    identity  the files of a client certificate and its key
    password  root's; "": no login
    """

    def __init__(self, host: str, ca_file: str = "", identity: Sequence[str] = (), password: str = "") -> None:
        self.host, self.ca_file, self.identity, self.password = host, ca_file, identity, password
        self.headers = {"authorization": "Basic " + base64.b64encode(f"root:{password}".encode()).decode()} if password else {}
        self.acknowledged: dict[str, list[str]] = {}
        self.failures: list[str] = []
        self.stopping = threading.Event()
        writers = {"etcdctl": self.etcdctl_writer(), "curl": self.http_writer(keeps_alive=False)}
        for i in range(3):  # the Service picks a pod for each connection
            writers |= {f"grpc{i}": self.grpc_writer(), f"http{i}": self.http_writer(keeps_alive=True)}
        self.threads = []
        for name, put in writers.items():
            self.acknowledged[name] = []
            self.threads.append(threading.Thread(target=self.write, args=(name, put)))

    def client(self) -> rpc.Client:
        if not self.ca_file:
            return rpc.Client(f"{self.host}:{PORT}", TIMEOUT_S)
        ca_key_certificate = [pathlib.Path(path).read_bytes() for path in (self.ca_file, *reversed(self.identity))]
        login = grpc.metadata_call_credentials(lambda _, answer: answer(tuple(self.headers.items()), None))
        credentials = grpc.composite_channel_credentials(grpc.ssl_channel_credentials(*ca_key_certificate), login)
        return rpc.Client(f"{self.host}:{PORT}", TIMEOUT_S, credentials)

    def grpc_writer(self) -> Callable[[str], object]:
        client = self.client()
        return lambda key: client.put(key, key)

    def http_writer(self, keeps_alive: bool) -> Callable[[str], object]:
        connection = http.client.HTTPConnection(self.host, PORT, TIMEOUT_S)
        if self.ca_file:
            context = ssl.create_default_context(cafile=self.ca_file)
            if self.identity:
                context.load_cert_chain(*self.identity)
            connection = http.client.HTTPSConnection(self.host, PORT, timeout=TIMEOUT_S, context=context)

        def put(key: str) -> None:
            reusable = False
            try:
                connection.request("PUT", f"/kv/{key}", key, self.headers)
                response = connection.getresponse()
                body = response.read()
                assert response.status in (200, 201), f"{response.status} {body!r}"
                reusable = keeps_alive
            finally:
                if not reusable:
                    connection.close()

        return put

    def etcdctl_writer(self) -> Callable[[str], object]:
        scheme, options = ("https", ["--cacert", self.ca_file]) if self.ca_file else ("http", [])
        options += [f"{option}={path}" for option, path in zip(("--cert", "--key"), self.identity)]
        options += [f"--user=root:{self.password}"] if self.password else []
        return lambda key: kube.run("etcdctl", f"--endpoints={scheme}://{self.host}:{PORT}", f"--command-timeout={TIMEOUT_S}s",
                                    *options, "put", key, key)

    def write(self, name: str, put: Callable[[str], object]) -> None:
        count = 0
        while not self.stopping.wait(FAILURE_PAUSE_S if name == "etcdctl" else PAUSE_S):
            count += 1
            key = f"traffic/{name}/{count}"
            try:
                put(key)
                self.acknowledged[name].append(key)
            except (AssertionError, OSError, http.client.HTTPException, grpc.RpcError) as error:
                self.failures.append(f"{key}: {error!r}")
                self.stopping.wait(FAILURE_PAUSE_S)

    def wait_for_progress(self) -> None:
        before = {name: len(keys) for name, keys in self.acknowledged.items()}
        kube.wait_until(lambda: all(len(self.acknowledged[name]) > count for name, count in before.items()), "all writers succeed")

    def stored_keys(self) -> set[str]:
        with self.client() as client:
            return {kv.key.decode() for kv in client.prefix("traffic/").kvs if kv.key == kv.value}

    def __enter__(self) -> Traffic:
        with self.client() as client:  # kube-proxy may not know the Service's endpoints yet
            kube.wait_until(lambda: client.delete("traffic/", "traffic0"), "the Service answers")
        for thread in self.threads:
            thread.start()
        self.wait_for_progress()
        return self

    def __exit__(self, error: object, *_: object) -> None:
        """Asserts that the cluster still serves all writers, and has every acknowledged write."""
        try:
            if error is None:
                self.wait_for_progress()
        finally:
            self.stopping.set()
            for thread in self.threads:
                thread.join()
        if error is None:
            # Soon after pods were replaced, a new connection to the Service can still time out.
            stored = kube.wait_until(self.stored_keys, "the keys are read")
            written = {key for keys in self.acknowledged.values() for key in keys}
            assert written <= stored, f"{len(written - stored)} acknowledged writes are lost"
            kube.e2e.say(f"{len(written)} writes acknowledged and found, {len(self.failures)} failed")
