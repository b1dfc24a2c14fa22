# SPDX-License-Identifier: Apache-2.0
"""users.py: clients that call as a user, and the calls of the Auth service."""
from __future__ import annotations

import base64
from typing import Any, Callable

from harness import rpc
from harness.rpc import grpc

READ, WRITE, READWRITE = 0, 1, 2
DENIED = "etcdserver: permission denied"
NO_USER = "etcdserver: user name is empty"
BAD_TOKEN = "etcdserver: invalid auth token"


def password(name: str) -> str:
    return f"secret of {name}"


def basic(name: str, secret: str | None = None) -> dict[str, str]:
    return {"Authorization": "Basic " + base64.b64encode(f"{name}:{secret or password(name)}".encode()).decode()}


def refusal(call: Callable[..., Any], *words: Any, **more: Any) -> str | None:
    """The text of the call's error; None if it succeeds."""
    try:
        call(*words, **more)
    except grpc.RpcError as error:
        return error.details()
    return None


class User(rpc.Client):
    def __init__(self, address: str, token: str = "", credentials: Any = None, timeout_s: float = 60) -> None:
        super().__init__(address, timeout_s, credentials)
        self.token = token

    @property
    def metadata(self) -> list[tuple[str, str]]:
        return [("token", self.token)] if self.token else []

    def call(self, path: str, request: Any, response_type: Any, timeout_s: float | None = None) -> Any:
        return self.begin(path, request, response_type).result()

    def begin(self, path: str, request: Any, response_type: Any) -> Any:
        method = self.channel.unary_unary(path, response_deserializer=response_type.FromString)
        return method.future(request.SerializeToString(), timeout=self.timeout_s, metadata=self.metadata, wait_for_ready=True)

    def ask(self, service: str, method: str, **fields: Any) -> Any:
        name = "Auth" + method if service == "Auth" and not method.startswith("Auth") else method
        return self.call(f"/etcdserverpb.{service}/{method}", getattr(self.rpc, name + "Request")(**fields),
                         getattr(self.rpc, name + "Response"))

    def auth(self, method: str, **fields: Any) -> Any:
        return self.ask("Auth", method, **fields)

    def renew(self, *leases: int) -> list[int]:
        """The new times to live, from one stream."""
        requests = (self.rpc.LeaseKeepAliveRequest(ID=lease).SerializeToString() for lease in leases)
        answers = self.channel.stream_stream("/etcdserverpb.Lease/LeaseKeepAlive")(requests, timeout=60, metadata=self.metadata)
        return [self.rpc.LeaseKeepAliveResponse.FromString(answer).TTL for answer in answers]

    def log_in(self, name: str) -> User:
        self.token = self.auth("Authenticate", name=name, password=password(name)).token
        return self

    def add(self, name: str) -> None:
        """A user, with a role of the same name that may read and write below NAME/."""
        self.auth("UserAdd", name=name, password=password(name))
        self.auth("RoleAdd", name=name)
        self.auth("UserGrantRole", user=name, role=name)
        self.grant(name, name + "/")

    def grant(self, role: str, prefix: str, access: int = READWRITE) -> None:
        key = prefix.encode()
        self.auth("RoleGrantPermission", name=role, perm={"permType": access, "key": key, "range_end": rpc.prefix_end(key)})

    def revoke(self, role: str, prefix: str) -> None:
        self.auth("RoleRevokePermission", role=role, key=prefix.encode(), range_end=rpc.prefix_end(prefix.encode()))

    def enable(self) -> User:
        self.add("root")
        self.auth("AuthEnable")
        return self.log_in("root")
