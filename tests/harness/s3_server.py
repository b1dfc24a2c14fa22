# SPDX-License-Identifier: Apache-2.0
"""
s3_server.py: a small, strict S3 server on loopback. Tests use the class S3Server, which runs this file as a process:

    s3_server.py DIRECTORY PORT [ADDRESS]     prints the port when it listens; 0 means any

It checks the signature, the digests of the content and the token. It refuses a path or a query that is not in canonical form.
Lists come in small pages. All its state is in DIRECTORY:

    BUCKET/KEY            an object. A folder in DIRECTORY is a bucket
    .credentials          the keys that it accepts, in the format of AWS
    .certificate, .key    if they exist, it speaks TLS
    .locked               if it exists, every DELETE is denied
    .requests             gets the method and the target of each request
    .faults               words, of which each request uses up one:
                          a number  answer with this status, as a proxy would      close  end the connection, and do nothing
                          cut       do the work, and send half of the answer       stall  never answer
                          none      no fault
"""
from __future__ import annotations

import base64
import calendar
import configparser
import hashlib
import hmac
import http.server
import os
import pathlib
import re
import shutil
import ssl
import subprocess
import sys
import tempfile
import threading
import time
import urllib.parse
from typing import Any
from xml.sax.saxutils import escape

from harness import cluster as e2e, netns, uncaught

REGION = "us-east-1"
PAGE_KEYS = 7
SKEW_S = 900
TOKEN_START = "+/= &"  # a client must encode these


class S3Server:
    """Its bucket has the archive in `self.archive`, as plain files. Stop it with kill(), or use it in a `with`."""

    def __init__(self, directory: str, address: str = "127.0.0.1", port: int = 0) -> None:
        self.directory = pathlib.Path(directory)
        self.address, self.port = address, port or e2e.free_port()
        self.archive = str(self.directory / "bucket" / "archive")
        self.credentials_file = str(self.directory / ".credentials")
        self.process: subprocess.Popen[Any] | None = None
        (self.directory / "bucket").mkdir(parents=True, exist_ok=True)
        (self.directory / ".requests").touch()
        pathlib.Path(self.credentials_file).write_text(
            "[default]\naws_access_key_id = KEY\naws_secret_access_key = se/cr+et\naws_session_token = to/ken==\n")
        os.environ["no_proxy"] = "*"

    def __enter__(self) -> S3Server:
        return self.start()

    def __exit__(self, *_: object) -> None:
        self.kill()

    def start(self) -> S3Server:
        self.process = e2e.start_process(e2e.python("-m", __name__, self.directory, self.port, self.address), stdout=subprocess.PIPE)
        assert self.process.stdout is not None
        with self.process.stdout as output:
            assert output.readline(), "the S3 server has not started"
        return self

    def kill(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()
            self.process = None

    def settings(self) -> str:
        """The keys for the group `backup`, without its braces."""
        endpoint = f"http://{self.address}:{self.port}"
        return f'to = "s3://bucket/archive"; s3_endpoint = "{endpoint}"; s3_credentials_file = "{self.credentials_file}";'

    def inject(self, *faults: str | int) -> None:
        (self.directory / ".faults").write_text(" ".join(map(str, faults)))

    def requests(self) -> list[str]:
        """All requests so far, such as "PUT /bucket/archive/NAME"."""
        return (self.directory / ".requests").read_text().splitlines()


def start_for(site: Any, credentials: str) -> S3Server:
    """Starts the manual's server and bucket for a machines.Site, with a certificate that all its machines trust."""
    host, address = "s3.example.org", netns.SERVER
    server = S3Server(os.path.join(site.directory, "s3"), address, 443)
    (server.directory / "backups").mkdir()
    pathlib.Path(server.credentials_file).write_text(credentials, encoding="ascii")
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=" + host,
                    "-keyout", server.directory / ".key", "-out", server.directory / ".certificate"], capture_output=True, check=True)
    for machine in (site.desk, *site):
        (machine.root / "etc/pki/ca-trust/extracted/pem").mkdir(parents=True)  # as on RHEL, which Debian's libcurl does not know
        shutil.copy(server.directory / ".certificate", machine.root / "etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem")
        with open(machine.root / "etc/hosts", "a", encoding="ascii") as hosts:
            print(address, host, file=hosts)
    return server.start()


class Refusal(Exception):
    """Its arguments are status, code and message."""


def require(condition: object, status: int, code: str, message: str = "") -> None:
    if not condition:
        raise Refusal(status, code, message or code)


def element(name: str, text: object) -> str:
    return f"<{name}>{escape(str(text))}</{name}>"


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    root: pathlib.Path
    lock = threading.Lock()

    def log_message(self, *_: Any) -> None:
        pass

    def take_fault(self) -> str:
        with self.lock:
            with open(self.root / ".requests", "a", encoding="utf-8") as file:
                print(self.command, self.path, file=file)
            faults = self.root / ".faults"
            words = faults.read_text().split() if faults.exists() else []
            if words:
                faults.write_text(" ".join(words[1:]))
            return words[0] if words else "none"

    def check_signature(self, path: str, query: str) -> None:
        parser = configparser.ConfigParser(interpolation=None)
        parser.read_string(re.sub(r"(?m)^ +", "", (self.root / ".credentials").read_text()))
        keys = parser["default"]
        given = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=([^/]+)/([^,]+), ?SignedHeaders=([^,]+), ?Signature=(\w+)",
                             self.headers.get("Authorization", ""))
        if given is None:
            raise Refusal(403, "AccessDenied", "no signature")
        key_id, scope, names, signature = given.groups()
        moment = self.headers.get("x-amz-date", "")
        require(key_id == keys["aws_access_key_id"], 403, "InvalidAccessKeyId")
        require(self.headers.get("x-amz-security-token") == keys.get("aws_session_token"), 403, "InvalidToken")
        require(scope == f"{moment[:8]}/{REGION}/s3/aws4_request", 400, "AuthorizationHeaderMalformed", f"expecting the region {REGION}")
        require(abs(calendar.timegm(time.strptime(moment, "%Y%m%dT%H%M%SZ")) - time.time()) < SKEW_S, 403, "RequestTimeTooSkewed")
        needed = {"host", "x-amz-content-sha256", *(name.lower() for name in self.headers if name.lower().startswith("x-amz-"))}
        require(needed <= set(names.split(";")), 403, "AccessDenied", "a header is not signed")
        headers = "".join(f"{name}:{self.headers.get(name)}\n" for name in sorted(names.split(";")))
        canonical = "\n".join([self.command, path, query, headers, names, self.headers.get("x-amz-content-sha256", "")])
        result = ("AWS4" + keys["aws_secret_access_key"]).encode()
        for text in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{moment}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"]:
            result = hmac.digest(result, text.encode(), "sha256")
        require(result.hex() == signature, 403, "SignatureDoesNotMatch")

    def list_page(self, bucket: pathlib.Path, parameters: dict[str, str]) -> bytes:
        require(parameters.get("list-type") == "2", 501, "NotImplemented")
        token = parameters.get("continuation-token", TOKEN_START)
        require(token.startswith(TOKEN_START), 400, "InvalidArgument", "unknown continuation token")
        keys = [os.path.join(folder, name)[len(str(bucket)) + 1:] for folder, _, names in os.walk(bucket) for name in names]
        keys = sorted(key for key in keys if key.startswith(parameters.get("prefix", "")) and key > token[len(TOKEN_START):])
        text = element("IsTruncated", str(len(keys) > PAGE_KEYS).lower())
        if len(keys) > PAGE_KEYS:
            text += element("NextContinuationToken", TOKEN_START + keys[PAGE_KEYS - 1])
        for key in keys[:PAGE_KEYS]:
            text += f"<Contents>{element('Key', key)}{element('Size', (bucket / key).stat().st_size)}</Contents>"
        return f'<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{text}</ListBucketResult>'.encode()

    def work(self, content: bytes) -> tuple[int, bytes]:
        path, _, query = self.path.partition("?")
        parameters = urllib.parse.parse_qsl(query, keep_blank_values=True)
        require(query == urllib.parse.urlencode(sorted(parameters), quote_via=urllib.parse.quote), 403, "SignatureDoesNotMatch",
                "the query is not sorted and encoded")
        require(re.fullmatch(r"/|(/\.?[\w-][\w.-]*)+", path), 400, "InvalidURI")
        self.check_signature(path, query)
        require(self.headers["x-amz-content-sha256"] == hashlib.sha256(content).hexdigest(), 400, "XAmzContentSHA256Mismatch")
        in_host = re.match(r"([\w-]+)\.localhost:", self.headers["Host"])
        name, _, key = (in_host[1] + path if in_host else path[1:]).partition("/")
        bucket, file = self.root / name, self.root / name / key
        require(name and bucket.is_dir(), 404, "NoSuchBucket")
        if self.command == "GET" and not key:
            return 200, self.list_page(bucket, dict(parameters))
        require(key and not query, 501, "NotImplemented")
        if self.command == "GET":
            require(file.is_file(), 404, "NoSuchKey")
            return 200, file.read_bytes()
        if self.command == "DELETE":
            require(not (self.root / ".locked").exists(), 403, "AccessDenied")
            file.unlink(missing_ok=True)
            while (file := file.parent) != bucket and file.is_dir() and not any(file.iterdir()):
                file.rmdir()
            return 204, b""
        require("Content-Length" in self.headers and "Transfer-Encoding" not in self.headers, 411, "MissingContentLength")
        require(self.headers.get("Content-MD5") in (None, base64.b64encode(hashlib.md5(content).digest()).decode()), 400, "BadDigest")
        file.parent.mkdir(parents=True, exist_ok=True)
        with tempfile.NamedTemporaryFile(dir=self.root, prefix=".upload", delete=False) as upload:
            upload.write(content)
        os.replace(upload.name, file)
        return 200, b""

    def serve(self) -> None:
        content = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        fault = self.take_fault()
        self.close_connection = fault in ("close", "cut", "stall")
        if fault == "stall":
            self.rfile.read()
        if fault in ("close", "stall"):
            return
        try:
            with self.lock:
                status, body = (int(fault), b"<html>a proxy</html>") if fault.isdigit() else self.work(content)
        except Refusal as refusal:
            status, code, message = refusal.args
            body = f"<Error>{element('Code', code)}{element('Message', message)}</Error>".encode()
        if fault == "cut" and not body:
            return
        self.send_response(status)
        if status // 100 == 3:
            self.send_header("Location", self.path)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body[:len(body) // 2] if fault == "cut" else body)

    do_GET = do_PUT = do_DELETE = serve


class Server(http.server.ThreadingHTTPServer):
    def handle_error(self, request: Any, client_address: Any) -> None:
        problem = sys.exc_info()[1]
        if problem is not None and not isinstance(problem, OSError):
            uncaught.record("a request handler", problem)
        elif not isinstance(problem, ConnectionError):  # tests kill their clients
            super().handle_error(request, client_address)


def main() -> None:
    root = Handler.root = pathlib.Path(sys.argv[1])
    server = Server((sys.argv[3] if len(sys.argv) > 3 else "127.0.0.1", int(sys.argv[2])), Handler)
    if (root / ".certificate").exists():
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(root / ".certificate", root / ".key")
        server.socket = context.wrap_socket(server.socket, server_side=True)
    print(server.server_address[1], flush=True)
    server.serve_forever()


if __name__ == "__main__":
    main()
