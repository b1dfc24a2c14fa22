# SPDX-License-Identifier: Apache-2.0
"""Lists over plain HTTP: the link to the next page, and the level below a prefix."""
import re
import urllib.parse

from harness import cluster as e2e, groups, users, web
from harness.kv_calls import call, puts

ODD = [b"o/ +&%?#", b"o/../x", b"o//", b"o/\0", b"o/\xff", b"o/\xff/1", b"o/\xff/2", b"o/a", b"o/a/", b"o/a/b", b"o/a0", b"o/",
       "o/ü/1".encode(), b"o/>; rel=\"x\"\r\nA: b"]


def name_of(entry):
    for field in ("key", "folder"):
        if field in entry:
            return entry[field].encode()
        if field + "_base64" in entry:
            return web.unb64(entry[field + "_base64"])
    raise AssertionError(entry)


def level_of(keys, prefix, separator):
    """What a list with this separator must show."""
    names = set()
    for key in keys:
        if key.startswith(prefix):
            first, found, _ = key[len(prefix):].partition(separator)
            names.add(prefix + first + found)
    return sorted(names)


class Pages(e2e.ClusterTest):
    def fill(self, keys, value=b"v"):
        for at in range(0, len(keys), 100):
            call(self.cluster["n1"].client, "KV/Txn", success=puts(keys[at:at + 100], value))

    def get(self, target, at=0, headers=None):
        return web.ask(self.cluster[f"n{at % 3 + 1}"].client_address, "GET", target, None, headers)

    def pages(self, target, between=lambda: None):
        """Follows the links, each at another node."""
        pages = []
        while target:
            answer = self.get(target, len(pages))
            self.assertEqual(answer.status, 200, answer)
            self.assertEqual("link" in answer.headers, "x-holdfast-more" in answer.headers)
            pages.append(answer.json)
            target = re.fullmatch(r'<(/kv/[^>]*)>; rel="next"', answer.headers["link"])[1] if "link" in answer.headers else None
            between()
        return pages

    def names(self, target):
        return [name_of(entry) for page in self.pages(target) for entry in page]

    def test_pages_show_one_revision(self):
        keys = [b"p/%02d" % i for i in range(25)]
        self.fill(keys)
        pages = self.pages("/kv/p/?prefix&limit=10", lambda: self.fill([b"p/00x", b"p/15", b"p/99"], b"later"))
        self.assertEqual([len(page) for page in pages], [10, 10, 5])
        self.assertEqual([(name_of(pair), pair["value"]) for page in pages for pair in page], [(key, "v") for key in keys])
        self.assertEqual([len(page) for page in self.pages("/kv/p/?prefix&limit=27")], [27])

    def test_any_key_can_end_a_page(self):
        self.fill(ODD)
        self.assertEqual(self.names("/kv/o/?prefix&keys&limit=1"), sorted(ODD))
        for prefix, separator in ((b"o/", b"/"), (b"o", b"/"), (b"o/a", b"/"), (b"o/", b"\xff"), (b"o/", b"a/"),
                                  (b"o/..", b"/"), (b"o/none/", b"/")):
            for limit in ("", "&limit=1", "&limit=3"):
                target = f"/kv/{urllib.parse.quote(prefix)}?prefix&{urllib.parse.urlencode({'separator': separator})}{limit}"
                self.assertEqual(self.names(target), level_of(ODD, prefix, separator), target)
        self.assertEqual(self.get("/kv/o/?prefix&separator=%FF&after=o/%FF/1").json, [])

    def test_a_page_that_comes_in_parts_names_the_next_one(self):
        keys = [b"big/%03d" % i for i in range(100)]
        for key in keys:
            self.cluster["n1"].client.put(key, b"x" * 50_000)
        pages = self.pages("/kv/big/?prefix&limit=40")
        self.assertEqual([[name_of(pair) for pair in page] for page in pages], [keys[:40], keys[40:80], keys[80:]])
        level = self.pages("/kv/big/?prefix&separator=/")  # cut by its size
        self.assertGreater(len(level), 1)
        self.assertEqual([name_of(pair) for page in level for pair in page], keys)

    def test_a_level_of_many_folders(self):
        keys = [b"f/%03d/%02d" % (folder, i) for folder in range(150) for i in range(folder % 40 + 1)] + [b"f/%03d" % i for i in range(300)]
        self.fill(keys)
        self.assertEqual(self.names("/kv/f/?prefix&separator=/"), level_of(keys, b"f/", b"/"))
        self.assertEqual(self.names("/kv/f/?prefix&separator=/&serializable&limit=200")[:200], level_of(keys, b"f/", b"/")[:200])
        first = self.get("/kv/f/?prefix&separator=/&limit=2").json
        self.assertEqual((first[0]["value"], first[1]), ("v", {"folder": "f/000/"}))
        self.assertIn({"folder": "f/"}, self.get("/kv/?prefix&separator=/").json)

    def test_bad_requests_and_a_compacted_page(self):
        for query in ("after=q/a", "separator=/", "prefix&after=r", "prefix&after=", "prefix&separator=", "prefix&after=q/%f",
                      "prefix&separator=/&wait"):
            self.assertEqual(self.get("/kv/q/?" + query).status, 400, query)
        self.assertEqual(web.ask(self.cluster["n1"].client_address, "DELETE", "/kv/q/?prefix&separator=/").status, 400)
        self.fill([b"q/1", b"q/2", b"r/" + b"k" * 9000, b"r/z"])
        link = self.get("/kv/q/?prefix&limit=1").headers["link"]
        client = self.cluster["n1"].client
        call(client, "KV/Compact", "Compaction", revision=client.put("q/3", "v").header.revision)
        self.assertEqual(self.get(link[1:link.index(">")]).status, 410)
        cut = self.get("/kv/r/?prefix&limit=1")  # no request could name this key
        self.assertEqual((cut.headers["x-holdfast-more"], cut.headers.get("link")), ("true", None))


class PagesOverHttp2(web.OverHttp2, Pages):
    pass


class PagesInPartitions(Pages):
    extra = groups.listed(["big/050", "f/070/10", "o/a/", "p/12"]).replace(" }", " replicas = 1; }")


class Users(e2e.ClusterTest):
    count = 1

    def test_a_user_lists_only_with_the_right_for_the_prefix(self):
        address = self.cluster["n1"].client_address
        root = users.User(address)
        self.addCleanup(root.close)
        root.add("ann")
        for key in ("ann/a/1", "ann/b/1", "bob/a/1"):
            root.put(key, "v")
        root.enable()
        page = web.ask(address, "GET", "/kv/ann/?prefix&separator=/&after=ann/a/", None, users.basic("ann"))
        self.assertEqual(page.json, [{"folder": "ann/b/"}])
        self.assertEqual(web.ask(address, "GET", "/kv/?prefix&separator=/", None, users.basic("ann")).status, 403)


if __name__ == "__main__":
    e2e.main()
