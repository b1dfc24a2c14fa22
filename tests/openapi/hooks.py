# SPDX-License-Identifier: Apache-2.0
"""
hooks.py: tells schemathesis what the OpenAPI file can say only in words, and adds a check.

 1. Some parameters need or exclude each other, and `after` begins with the prefix. A request that breaks such a rule gets
    400, which hides all other faults.
 2. A request that waits for a change must end. So it starts at a compacted revision.
 3. An empty header counts as absent, except for Idempotency-Key and If-Match.
"""
from __future__ import annotations

import re
from collections.abc import MutableMapping
from typing import Any
from urllib.parse import parse_qs, unquote, urlsplit

import requests
import schemathesis

# The test writes up to LAST_REVISION before schemathesis starts, and compacts the revisions before FIRST_REVISION.
FIRST_REVISION, LAST_REVISION = 3, 8

CONDITIONS = ("If-Match", "If-None-Match")
NEED_PREFIX = ("keys", "limit", "after", "separator")
EXCLUDES = {
    "prefix": CONDITIONS,
    "wait": ("rev", "limit", "after", "separator", *CONDITIONS),
    "ttl": ("lease",),
}
# These belong to HTTP itself, or are meant for a browser.
GENERAL_HEADERS = {"cache-control", "connection", "content-encoding", "content-length", "content-security-policy", "content-type",
                   "date", "transfer-encoding", "vary", "x-content-type-options"}


@schemathesis.hook
def before_load_schema(_context: Any, file: dict[str, Any]) -> None:
    """Every JSON text matches JsonValue, so with it no list could be wrong."""
    forms = file["paths"]["/kv/{key}"]["get"]["responses"]["200"]["content"]["application/json"]["schema"]["anyOf"]
    forms.remove({"$ref": "#/components/schemas/JsonValue"})


def keep_rules(query: MutableMapping[str, Any], headers: MutableMapping[str, Any]) -> None:
    for name, excluded in EXCLUDES.items():
        for other in excluded if name in query else ():
            query.pop(other, None)
            headers.pop(other, None)
    for name in NEED_PREFIX if "prefix" not in query else ():
        query.pop(name, None)


def number_in(parameters: MutableMapping[str, Any], name: str) -> int | None:
    """The parameter as the node reads it; 0 if it is absent or empty. None: the node must refuse it."""
    url = requests.Request("GET", "http://node", params={name: parameters.get(name)}).prepare().url
    text = ",".join(parse_qs(urlsplit(url).query, keep_blank_values=True).get(name, [])).strip() or "0"
    return int(text) if re.fullmatch("-?[0-9]{1,30}", text) and 0 <= int(text) < 2**63 else None


@schemathesis.hook
def before_call(_context: Any, case: Any, _options: Any) -> None:
    query, headers = case.query, case.headers
    for name in [name for name, value in headers.items() if not str(value).strip() and name not in ("Idempotency-Key", "If-Match")]:
        del headers[name]
    if case.path == "/kv/{key}":
        # The coverage phase makes headers only of letters and digits. It finds no entity tag, and sends 0 as a valid one.
        for name in CONDITIONS:
            if str(headers.get(name)) == "0":
                del headers[name]
        keep_rules(query, headers)
        if isinstance(query.get("after"), str) and query["after"]:
            query["after"] = unquote(str(case.path_parameters["key"])) + query["after"]
        if "wait" in query and number_in(query, "wait") is not None:
            query["wait"] = 0
        if revision := number_in(query, "rev"):
            query["rev"] = 1 + revision % LAST_REVISION
        if query.get("type") == "json" and "prefix" not in query:
            query["type"] = "text"  # the stored value may be no JSON
    elif case.path == "/watch/{key}":
        if number_in(query, "rev") is not None and str(query.get("rev")) != "0":
            query["rev"] = 1
        if number_in(headers, "Last-Event-ID"):
            headers["Last-Event-ID"] = "0"


@schemathesis.check
def headers_are_described(_context: Any, response: Any, case: Any) -> None:
    """schemathesis itself checks only the headers that the file names."""
    described = case.operation.responses.find_by_status_code(response.status_code)
    if described is not None and case.method.upper() == case.operation.method.upper():
        names = {name.lower() for name, _ in described.headers.items()}
        unknown = set(response.headers) - names - GENERAL_HEADERS
        assert not unknown, f"the file lacks the headers {sorted(unknown)} for the status {response.status_code}"
