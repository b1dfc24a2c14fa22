# SPDX-License-Identifier: Apache-2.0
"""examples/golinks over HTTP: races between the two backends, repeated requests, sessions, and bad input."""
import hashlib
import json
import re
import unittest
from concurrent.futures import ThreadPoolExecutor

from deployment import Deployment, Visitor, e2e
from harness import web
from harness.web import b64

PATIENT = ("--timeout", str(e2e.LIMIT_S))


def save(visitor, name, url="https://example.com/", seen=0, headers=None, **more):
    return visitor.send("POST", "/-/links", headers, name=name, url=url, seen=seen, **more)


class Golinks(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.site = Deployment(slower=5)
        cls.addClassCleanup(cls.site.close)
        cls.site.start(*PATIENT)
        cls.one = Visitor(cls.site.backends[0].address)
        cls.one.send("POST", "/-/sign-in", user="Amara")
        cls.two = Visitor(cls.site.backends[1].address, cls.one.cookie)  # one session works at both backends

    def tearDown(self):
        self.site.check_logs()

    def shown(self, name, pattern):
        return re.findall(pattern, self.two.send("GET", f"/-/links/{name}").text)

    def total(self, name):
        return int(self.shown(name, r'id="total">(\d+)')[0])

    def seen(self, name):
        return self.shown(name, r'name="seen" value="(\d+)"')[0]

    def history(self, name):
        return self.shown(name, r'class="address">(.*?)<')

    def at_both(self, count, action):
        with ThreadPoolExecutor(8) as pool:
            return list(pool.map(lambda i: action((self.one, self.two)[i % 2], i).status, range(count)))

    def test_one_of_several_authors_gets_a_name(self):
        statuses = self.at_both(8, lambda visitor, i: save(visitor, "race", f"https://example.com/{i}"))
        self.assertEqual(sorted(statuses), [303] + [409] * 7)
        winner = f"https://example.com/{statuses.index(303)}"
        self.assertEqual((self.one.send("GET", "/race").location, self.history("race")), (winner, [winner]))

    def test_clicks_at_both_backends_add_up(self):
        save(self.one, "hot", note="Popular")
        self.assertEqual(self.at_both(40, lambda visitor, _: visitor.send("GET", "/hot")), [303] * 40)
        self.assertEqual(self.one.send("HEAD", "/hot").status, 303)  # is no click
        self.assertEqual(self.total("hot"), 40)
        for visitor in (self.one, self.two):
            e2e.wait_until(lambda: [(row["recent"], row["total"]) for row in visitor.board("popular").values()] == [(40, 40)], "40 clicks")

    def test_a_stray_value_breaks_nothing(self):
        store = self.site.cluster["n1"].client
        store.put("go/links/stray", "no JSON")
        store.put("go/clicks/total/tough", "no number")
        save(self.one, "tough")
        self.assertEqual(self.one.send("GET", "/tough").location, "https://example.com/")
        self.assertEqual(self.one.send("GET", "/stray").location, "/-/links/stray")
        e2e.wait_until(lambda: [row["recent"] for row in self.one.board("tough").values()] == [1], "the link is on the board")

    def call(self, path, **request):
        answer = web.post(self.site.cluster["n1"].client_address, f"/v3/{path}", request)
        self.assertEqual(answer.status, 200, answer)
        return answer.json

    def test_the_data_of_golinks_0_3_stays_in_use(self):
        """That version gave sessions and recent clicks ordinary leases."""
        lease = self.call("lease/grant", TTL=3600)["ID"]
        link = {"url": "https://example.com/old", "note": "", "author": "Mei", "time": "2026-01-02 03:04 UTC"}
        session = "go/sessions/" + hashlib.sha256(b"old").hexdigest()
        for key, value, its_lease in (("go/links/old", link, 0), ("go/versions/old/1", link, 0), ("go/clicks/total/old", 7, 0),
                                      ("go/clicks/recent/old/2", "old", lease), (session, "Mei", lease)):
            self.call("kv/put", key=b64(key), value=b64(json.dumps(value)), lease=its_lease)
        visitor = Visitor(self.one.address, "golinks=old")
        self.addCleanup(visitor.send, "POST", "/-/sign-out")
        self.assertEqual(visitor.send("GET", "/old").location, link["url"])
        self.assertEqual(save(visitor, "old", seen=self.seen("old")).status, 303)
        self.assertEqual(self.history("old"), ["https://example.com/", link["url"]])
        e2e.wait_until(lambda: [(row["recent"], row["total"]) for row in visitor.board("old").values()] == [(2, 8)], "both clicks")
        self.call("lease/revoke", ID=lease)
        self.assertIn('id="user">Mei', visitor.send("GET", "/").text)  # its use has given the session a new TTL
        e2e.wait_until(lambda: visitor.board()["old"]["recent"] == 1, "the old click is no longer recent")

    def test_a_new_backend_reads_all_pages(self):
        save(self.one, "paged")
        for batch in range(21):
            puts = [{"key": b64(f"go/clicks/recent/paged/{batch} &+%2F{i}"), "value": b64('"paged"')} for i in range(100)]
            self.call("kv/txn", success=[{"request_put": put} for put in puts])
        backend = self.site.start_backend(*PATIENT)
        self.addCleanup(backend.kill9)
        e2e.wait_until(lambda: Visitor(backend.address).board()["paged"]["recent"] == 2100, "the board has all keys")

    def test_a_repeated_request_counts_once(self):
        same = {"X-Request-Id": "again"}
        self.assertEqual(self.at_both(4, lambda visitor, _: save(visitor, "once", headers=same)), [303] * 4)
        self.assertEqual(self.at_both(4, lambda visitor, _: visitor.send("GET", "/once", same)), [303] * 4)
        self.assertEqual((self.total("once"), len(self.history("once"))), (1, 1))

    def test_a_stale_form_overwrites_nothing_and_history_outlives_the_link(self):
        save(self.one, "doc", "https://example.com/1")
        seen = self.seen("doc")
        self.assertEqual(save(self.one, "doc", "https://example.com/2", seen).status, 303)
        late = save(self.two, "doc", "https://example.com/late", seen)
        self.assertEqual(late.status, 409)
        self.assertIn('value="https://example.com/late"', late.text)
        self.assertEqual(save(self.two, "doc", seen=seen, delete="yes").status, 409)
        e2e.wait_until(lambda: "doc" in self.one.board(), "the link is on the board")
        self.assertEqual(save(self.two, "doc", seen=self.seen("doc"), delete="yes").status, 303)
        self.assertEqual(self.history("doc"), ["Deleted", "https://example.com/2", "https://example.com/1"])
        self.assertEqual(self.one.send("GET", "/doc").location, "/-/links/doc")
        e2e.wait_until(lambda: "doc" not in self.one.board(), "the link has left the board")

    def test_path_and_query_are_passed_on(self):
        save(self.one, "go/Bugs", "https://example.com/issues/?open=1#top")
        self.assertEqual(self.two.send("GET", "/BUGS").location, "https://example.com/issues/?open=1#top")
        self.assertEqual(self.two.send("GET", "/bugs/4%202?a=b%26c").location, "https://example.com/issues/4%202?open=1&a=b%26c#top")

    def test_bad_input_is_explained(self):
        cases = [({"name": name}, "A name has") for name in ("", "-", "a/b", "x" * 65)]
        cases += [({"url": url}, "address begins") for url in ("", "javascript:1", "https:///", "http://[", "http://a\r\nb", "http://a\0")]
        cases += [({"note": "x" * 201}, "a note up to 200"), ({"seen": "x"}, "no revision")]
        for form, sentence in cases:
            reply = save(self.one, **{"name": "bad", **form})
            self.assertEqual(reply.status, 400, form)
            self.assertIn(sentence, reply.text)
        self.assertEqual(save(Visitor(self.site.address), "bad").status, 403)
        self.assertEqual(save(self.one, "bad", headers={"Origin": "https://example.com"}).status, 403)
        self.assertEqual(self.history("bad"), [])
        self.assertEqual(self.one.send("GET", "/-/nothing").status, 404)

    def test_signing_out_ends_the_session_everywhere(self):
        visitor = Visitor(self.one.address)
        self.assertEqual(visitor.send("POST", "/-/sign-in", user="Mei", back="https://example.com").location, "/")
        copy = Visitor(self.two.address, visitor.cookie)
        self.assertIn("Mei", copy.send("GET", "/").text)
        visitor.send("POST", "/-/sign-out")
        self.assertEqual(save(copy, "out").status, 403)

    def test_a_session_needs_the_password_and_ends_without_its_backend(self):
        backend = self.site.start_backend(*PATIENT, "--session", "3", GOLINKS_PASSWORD="sesame")
        visitor = Visitor(backend.address)
        self.assertEqual(visitor.send("POST", "/-/sign-in", user="Jonas", password="other").status, 403)
        self.assertEqual(visitor.send("POST", "/-/sign-in", user="Jonas", password="sesame").status, 303)
        backend.kill9()

        def users():
            status, text, _ = e2e.http_get(self.site.cluster["n1"].client_address, "/kv/go/sessions/?prefix")
            assert status == 200
            return [json.loads(pair["value"]) for pair in json.loads(text)]

        e2e.wait_until(lambda: users() == ["Amara"], "only the long session is left", every_s=0.2)
        self.assertEqual(save(Visitor(self.two.address, visitor.cookie), "late").status, 403)

    def test_without_the_store_a_page_says_so(self):
        node = self.site.cluster["n5"]
        backend = self.site.start_backend("--timeout", "0.2", nodes=[node.client_address])
        self.addCleanup(backend.kill9)
        node.pause()
        self.addCleanup(node.resume)
        reply = Visitor(backend.address).send("GET", "/wiki")
        self.assertEqual(reply.status, 503)
        self.assertIn("The store is not available", reply.text)

    def test_a_store_with_users_needs_only_the_prefix(self):
        store = e2e.Cluster(1, extra="auth = { bcrypt_cost = 4; };").start()
        self.addCleanup(store.close)
        for command in ("user add root:top", "user add go:secret", "role add go", "role grant-permission go readwrite go/ --prefix",
                        "user grant-role go go", "auth enable"):
            code, _, err = e2e.run(["etcdctl", "--endpoints", store.endpoints, "--command-timeout=60s", *command.split()])
            self.assertEqual(code, 0, err)
        backend = self.site.start_backend(*PATIENT, nodes=[store.endpoints], GOLINKS_STORE_USER="go:secret")
        self.addCleanup(backend.kill9)
        visitor = Visitor(backend.address)
        visitor.send("POST", "/-/sign-in", user="Mei")
        self.assertEqual([save(visitor, "wiki").status, visitor.send("GET", "/wiki").status], [303, 303])
        e2e.wait_until(lambda: [row["total"] for row in visitor.board().values()] == [1], "the board shows the click")


if __name__ == "__main__":
    e2e.main()
