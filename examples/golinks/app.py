#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""A backend of golinks. All data is in the store, so any backend can answer any request."""
import argparse
import asyncio
import contextlib
import hmac
import json
import logging
import os
import re
import uuid
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import aiohttp
import jinja2
from aiohttp import web
from aiohttp.typedefs import Handler

import clicks
import links
import sessions
from board import PREFIXES, Board
from store import Refused, Store

HERE = Path(__file__).parent
PASSWORD = os.environ.get("GOLINKS_PASSWORD", "")
COOKIE = "golinks"
USER_MAX = 60
FRAME_S, HEARTBEAT_S = 0.2, 15  # the least and the most time between two views of the board
HEADERS = {"Cache-Control": "no-store", "Content-Security-Policy": "default-src 'self'; frame-ancestors 'none'"}

templates = jinja2.Environment(loader=jinja2.FileSystemLoader(HERE / "templates"), autoescape=True)
routes = web.RouteTableDef()  # the application's own paths begin with "/-/", which is no name of a link
routes.static("/-/static", HERE / "static")


def page(request: web.Request, template: str, status: int = 200, **values: Any) -> web.Response:
    text = templates.get_template(template).render(user=request.get("user"), with_password=bool(PASSWORD), path=request.path, **values)
    return web.Response(status=status, text=text, content_type="text/html", headers=HEADERS)


def redirect(location: str) -> web.Response:
    return web.Response(status=303, headers={**HEADERS, "Location": location})


async def fields(request: web.Request, *names: str) -> list[str]:
    form = await request.post()
    return [str(form.get(name, "")).strip() for name in names]


@web.middleware
async def prepare(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Gives a request its id, its user and its time limit."""
    if request.path.startswith(("/-/events", "/-/static/")):
        return await handler(request)
    if request.method == "POST" and request.headers.get("Origin", request.host).split("://")[-1] != request.host:
        return page(request, "base.html", 403, error="This form came from another site.")
    # The balancer sends the same id when it repeats a request at another backend.
    request["id"] = request.headers.get("X-Request-Id") or str(uuid.uuid4())
    try:
        async with asyncio.timeout(request.app["options"].timeout):
            if COOKIE in request.cookies and request.match_info.handler is not follow:
                request["user"] = await sessions.resume(request.app["store"], request.cookies[COOKIE], request.app["options"].session)
            return await handler(request)
    except web.HTTPNotFound:
        return page(request, "base.html", 404, error="There is no such page.")
    except (TimeoutError, Refused) as problem:
        logging.error("%s %r: %r", request.method, request.path, problem)
        return page(request, "base.html", 503, error="The store is not available. If you made a change, check later whether it was saved.")


@routes.get("/")
async def home(request: web.Request) -> web.Response:
    return page(request, "board.html", search=request.query.get("q", ""))


@routes.get("/-/events")
async def events(request: web.Request) -> web.StreamResponse:
    """Each event is the whole view, so a page that changes to another backend misses nothing."""
    board = request.app["board"]
    response = web.StreamResponse(headers={**HEADERS, "Content-Type": "text/event-stream"})
    with contextlib.suppress(ConnectionResetError):
        await response.prepare(request)
        while True:
            changed = board.changed
            data = "" if len(board.values) < len(PREFIXES) else "data: " + json.dumps(board.view(request.query.get("q", "")))
            await response.write(f"{data}\n\n".encode())
            await asyncio.sleep(FRAME_S)
            with contextlib.suppress(TimeoutError):
                await asyncio.wait_for(changed.wait(), HEARTBEAT_S)
    return response


@routes.get("/favicon.ico")
async def icon(request: web.Request) -> web.Response:
    return redirect("/-/static/icon.svg")


@routes.get("/{name:%s}{rest:(/.*)?}" % links.NAME)
async def follow(request: web.Request) -> web.Response:
    """go/bugs/42?a=b leads to the address of "bugs", with /42 added to its path and a=b to its query."""
    name = request.match_info["name"].lower()
    link, _ = await request.app["store"].get(links.LINKS + name)
    if link is None:
        return redirect(f"/-/links/{name}")
    if request.method == "GET":
        await clicks.count(request.app["store"], request["id"], name)
    target, rest = urlsplit(link["url"]), request.rel_url.raw_path[1:].partition("/")[2]
    return redirect(target._replace(path=f"{target.path.rstrip('/')}/{rest}" if rest else target.path,
                                    query="&".join(filter(None, (target.query, request.rel_url.raw_query_string)))).geturl())


async def link_page(request: web.Request, name: str, status: int = 200, **values: Any) -> web.Response:
    store = request.app["store"]
    (link, seen), (total, _), history = await asyncio.gather(store.get(links.LINKS + name), store.get(clicks.TOTAL + name),
                                                             links.history(store, name))
    return page(request, "link.html", status, name=name, link=link, total=total or 0, history=history, **{"seen": seen, **values})


@routes.get("/-/links/{name:%s}" % links.NAME)
async def show(request: web.Request) -> web.Response:
    return await link_page(request, request.match_info["name"].lower())


@routes.post("/-/links")
async def save(request: web.Request) -> web.Response:
    name, url, note, seen, deleting = await fields(request, "name", "url", "note", "seen", "delete")
    name = name.lower().removeprefix("go/")
    draft = {"name": name, "url": url, "note": note}
    if not request.get("user"):
        return page(request, "board.html", 403, error="Your session has ended. Sign in again.")
    if not re.fullmatch("[0-9]{1,18}", seen):
        return page(request, "base.html", 400, error="The form has no revision in the field “seen”.")
    status, error = 400, links.mistake(name, url, note)
    if not error:
        if await links.save(request.app["store"], request["id"], name, int(seen), "" if deleting else url, note, request["user"]):
            return redirect(f"/-/links/{name}")
        if int(seen):
            return await link_page(request, name, 409, draft=draft,
                                   error="A colleague changed this link meanwhile. Check the history, then save again.")
        status, error = 409, f"go/{name} is taken. Choose another name."
    if int(seen):
        return await link_page(request, name, status, draft=draft, error=error, seen=seen)
    return page(request, "board.html", status, draft=draft, error=error)


@routes.post("/-/sign-in")
async def sign_in(request: web.Request) -> web.Response:
    user, password, back = await fields(request, "user", "password", "back")
    if not hmac.compare_digest(password.encode(), PASSWORD.strip().encode()):
        return page(request, "board.html", 403, error="The password is wrong.")
    if not 0 < len(user) <= USER_MAX:
        return page(request, "board.html", 400, error=f"Your name needs 1 to {USER_MAX} characters.")
    response = redirect(back if re.fullmatch("/-/links/" + links.NAME, back) else "/")
    response.set_cookie(COOKIE, await sessions.begin(request.app["store"], user, request.app["options"].session),
                        httponly=True, samesite="Lax")
    return response


@routes.post("/-/sign-out")
async def sign_out(request: web.Request) -> web.Response:
    await sessions.end(request.app["store"], request.cookies.get(COOKIE, ""))
    response = redirect("/")
    response.del_cookie(COOKIE)
    return response


async def connect(app: web.Application) -> AsyncIterator[None]:
    user, _, password = os.environ.get("GOLINKS_STORE_USER", "").partition(":")
    async with aiohttp.ClientSession(auth=aiohttp.BasicAuth(user, password, "utf-8") if user else None) as http:
        app.update(store=Store(http, app["options"].nodes), board=Board())
        watches = [asyncio.create_task(app["board"].run(app["store"], prefix)) for prefix in PREFIXES]
        yield
        for watch in watches:
            watch.cancel()


def node_url(text: str) -> str:
    if not re.fullmatch(r"https?://[^/@\s]+/?", text):
        raise argparse.ArgumentTypeError(f"expected a URL such as http://n1:2379, not {text!r}")
    return text.rstrip("/")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="Environment: GOLINKS_PASSWORD is the password for signing in. "
                                     "GOLINKS_STORE_USER is NAME:PASSWORD of a user of the store.")
    parser.add_argument("nodes", nargs="+", type=node_url, metavar="NODE", help="client URL of a node; list all nodes")
    parser.add_argument("--host", default="127.0.0.1", help="address to listen on (%(default)s)")
    parser.add_argument("--port", type=int, default=8080, help="port to listen on (%(default)s)")
    parser.add_argument("--session", type=int, default=8 * 3600, help="seconds after which an unused session ends (%(default)s)")
    parser.add_argument("--timeout", type=float, default=10, help="seconds that a request waits for the store (%(default)s)")
    logging.basicConfig(level=logging.INFO, format="%(asctime)s %(levelname)s %(message)s")
    app = web.Application(middlewares=[prepare])
    app["options"] = options = parser.parse_args()
    app.add_routes(routes)
    app.cleanup_ctx.append(connect)
    web.run_app(app, host=options.host, port=options.port, access_log=None, shutdown_timeout=1)


if __name__ == "__main__":
    main()
