# SPDX-License-Identifier: Apache-2.0
"""
test_resolv_conf.py: for each variant of /etc/resolv.conf, a node and holdfastctl connect to the address that glibc resolves.
The name server is a stub in the test's own network namespace.
"""
import contextlib
import os
import pathlib
import socket
import socketserver
import struct
import subprocess
import tempfile
import threading
import unittest

from harness import cluster as e2e, isolation, netns

# Each name has its own address, so a connection shows which search domain was used.
ADDRESSES = {name: f"127.0.1.{i}" for i, name in enumerate(("bare", "both", "both.a.test", "both.b.test", "inner.a.test", "x.y",
                                                            "x.y.a.test"), 1)}
SERVER = "nameserver 127.0.0.53\n"


def respond(query):
    at, labels = 12, []
    while query[at]:
        labels.append(query[at + 1:at + 1 + query[at]])
        at += 1 + query[at]
    address = ADDRESSES.get(b".".join(labels).decode().lower())
    records = [struct.pack(">3HIH4s", 0xC00C, 1, 1, 0, 4, socket.inet_aton(address))] if address and query[at + 2] == 1 else []
    return b"".join([query[:2], struct.pack(">5H", 0x8180 if address else 0x8183, 1, len(records), 0, 0), query[12:at + 5], *records])


class UdpHandler(socketserver.DatagramRequestHandler):
    def handle(self):
        self.wfile.write(respond(self.rfile.read()))


class TcpHandler(socketserver.StreamRequestHandler):
    def handle(self):
        with contextlib.suppress(ConnectionError):
            while size := self.rfile.read(2):
                response = respond(self.rfile.read(int.from_bytes(size, "big")))
                self.wfile.write(len(response).to_bytes(2, "big") + response)


@isolation.required
@unittest.skipIf(netns.why_not(), netns.why_not())
class ResolvConf(unittest.TestCase):
    def serve(self, host, tcp=False):
        family, _, _, _, address = socket.getaddrinfo(host, 53)[0]

        class Server(socketserver.ThreadingTCPServer if tcp else socketserver.UDPServer):
            address_family = family

        server = self.enterContext(Server(address, TcpHandler if tcp else UdpHandler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)

    def check(self, text, host="bare", expected="bare", **variables):
        with self.subTest(text, host=host, **variables), tempfile.TemporaryDirectory() as directory:
            pathlib.Path("/etc/resolv.conf").write_text(text)
            environment = dict(os.environ, **variables)
            by_glibc = subprocess.check_output(["getent", "-s", "dns", "hosts", host], env=environment, text=True, timeout=e2e.LIMIT_S)
            self.assertEqual(by_glibc.split()[0], ADDRESSES[expected])
            config = pathlib.Path(directory, "holdfast.conf")
            config.write_text(f'cluster = "c"; node = "127.0.0.1"; data_dir = "{directory}/data"; members = ("127.0.0.1", "{host}");')
            for port, command in (2380, [e2e.HOLDFASTD, "-c", config]), (2379, [e2e.HOLDFASTCTL, "-e", f"{host}:2379", "get", "k"]):
                with socket.create_server((ADDRESSES[expected], port)) as listener, e2e.start_process(command, env=environment) as process:
                    listener.settimeout(e2e.LIMIT_S)
                    try:
                        listener.accept()[0].close()
                    finally:
                        process.kill()

    def test_search_list(self):
        self.serve("127.0.0.53")
        for line in ("search .", "domain .", "search a.test .", "search a..test", "search ~.", f"search {'x' * 64}.test",
                     "search" + "".join(f" d{i}.test" for i in range(40))):
            self.check(f"{SERVER}{line}\n")
        for line in ("search . a.test", "search b.test\ta.test", "search .a.test", "search a.test.", "search a.test # comment",
                     "search b.test\ndomain a.test", "domain b.test\nsearch a.test", "search a.test\nsearch \n search b.test",
                     "search" + "".join(f" d{i}.test" for i in range(31)) + " a.test"):
            self.check(SERVER + line, "inner", "inner.a.test")
        self.check(SERVER + "search . a.test\n", "both", "both")
        self.check(SERVER + "search a.test .\n", "both", "both.a.test")
        self.check(SERVER + "search a.test\n", "both", "both.b.test", LOCALDOMAIN="c.test b.test")
        self.check(SERVER + "search a.test\n", "both", "both", LOCALDOMAIN="")

    def test_options(self):
        self.serve("127.0.0.53")
        self.serve("127.0.0.54", tcp=True)
        text = SERVER + "search a.test\n"
        self.check(text + "options edns0 trust-ad rotate timeout:0 " + "x" * 300, "x.y", "x.y")
        self.check(text + "options ndots:1\noptions ndots:99\n", "x.y", "x.y.a.test")
        self.check(text + "options ndots:0\n", "both", "both")
        self.check(text + "options ndots:5\n", "x.y", "x.y", RES_OPTIONS="ndots:1")
        self.check("sortlist this-is-not-an-address\n" + text)
        self.check("nameserver 127.0.0.54\noptions use-vc\n")

    def test_server_addresses(self):
        self.serve("127.0.0.53")
        for servers in ("127.53", "127.0.0.53 # comment", "invalid\n" + SERVER, "fe80::1%missing\n" + SERVER, "127.0.0.53\n" + SERVER * 9):
            self.check(f"nameserver\t{servers}\n")
        self.serve("127.0.0.1")
        self.check("nameserver 0.0.0.0\n")
        self.check("")

    @unittest.skipUnless(os.path.exists("/proc/net/if_inet6"), "this kernel has no IPv6")
    def test_ipv6_servers(self):
        subprocess.run(["ip", "-batch", "-"], check=True, text=True, input="link add dns0 up type veth peer name dns1\nlink set dns1 up\n"
                       "addr add fe80::1/64 dev dns0 nodad\naddr add fe80::2/64 dev dns0 nodad\n")
        self.serve("fe80::1%dns0")
        self.serve("fe80::2%dns0", tcp=True)
        self.serve("::1")
        self.serve("127.0.0.53")
        for servers in ("fe80::1%dns0", f"fe80::1%{socket.if_nametoindex('dns0')}", "fe80::2%dns0\noptions use-vc", "::1", "::", "::1%lo",
                        "fe80::3%lo\nnameserver fe80::1%dns0", "fe80::1%lo\n" + SERVER):
            self.check(f"nameserver {servers}\n")


if __name__ == "__main__":
    e2e.main()
