# SPDX-License-Identifier: Apache-2.0
"""JSON Web Tokens as another library sees them, wrong keys in the configuration, and the audit log."""
import codecs
import hmac
import json
import os
import time
import unittest

import jwt
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric import ec, rsa

from harness import cluster as e2e, secured, web
from harness.users import BAD_TOKEN, User, basic, refusal


def pem(key):
    return key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())


def public_pem(key, form=serialization.PublicFormat.SubjectPublicKeyInfo):
    return key.public_key().public_bytes(serialization.Encoding.PEM, form)


class OneNode(unittest.TestCase):
    def setUp(self):
        self.cluster = e2e.Cluster(1)
        self.addCleanup(self.cluster.close)
        self.node = self.cluster["n1"]
        self.path = os.path.join(self.cluster.directory, "file")

    def start(self):
        self.cluster.start()
        return self.enterContext(User(self.node.client_address)).enable()


class Tokens(OneNode):
    def configure(self, kind, key, mode=0o600):
        with open(self.path, "wb") as file:
            file.write(key)
        os.chmod(self.path, mode)
        self.node.write_config(extra=f'auth = {{ bcrypt_cost = 4; token = "{kind}"; jwt_key = "{self.path}"; }};')

    def check(self, kind, private, public):
        self.configure(kind, private)
        root = self.start()
        claims = jwt.decode(root.token, public, algorithms=[kind])
        self.assertEqual((claims["username"], claims["revision"]), ("root", root.auth("AuthStatus").authRevision))
        for token, expected in [(root.token, None), (jwt.encode({**claims, "exp": 1000}, private, kind), BAD_TOKEN),
                                (jwt.encode(claims, None, "none"), BAD_TOKEN), (jwt.encode(claims, "x" * 32, "HS256"), BAD_TOKEN),
                                (root.token.rsplit(".", 1)[0] + ".", BAD_TOKEN), (root.token[:-12] + "A" * 12, BAD_TOKEN),
                                (jwt.encode({**claims, "username": 5}, private, kind), BAD_TOKEN),
                                (jwt.encode({"username": "root", "revision": claims["revision"]}, private, kind), BAD_TOKEN),
                                *[(web.b64(head).rstrip("=") + root.token[root.token.index("."):], BAD_TOKEN)
                                  for head in ("{}", "[]", '{"alg":5}', f'{{"alg":"{kind}","typ":5}}', "[" * 2500, "")],
                                *[(jwt.encode({**claims, **more}, private, kind), BAD_TOKEN)
                                  for more in ({"nbf": 2**40}, {"nbf": "0"}, {"nbf": 1e300}, {"aud": "another service"})],
                                (jwt.encode(claims, private, kind, headers={"crit": ["x"], "x": 1}), BAD_TOKEN),
                                (jwt.encode({**claims, "nbf": 1000.5, "exp": claims["exp"] + 0.5}, private, kind), None),
                                (jwt.encode(claims, private, kind), None)]:
            root.token = token
            self.assertEqual(refusal(root.put, "k", "v"), expected, token)
        root.auth("UserChangePassword", name="root", password="another")
        self.assertEqual(refusal(root.put, "k", "v"), "etcdserver: revision of auth store is old")

    def test_rs256(self):
        key = rsa.generate_private_key(65537, 2048)
        self.check("RS256", pem(key), key.public_key())

    def test_es256(self):
        key = ec.generate_private_key(ec.SECP256R1())
        self.check("ES256", pem(key), key.public_key())

    def test_es256_signatures_with_a_leading_zero(self):
        """One signature in 128 has a number that is a byte shorter, and must be padded."""
        key = ec.generate_private_key(ec.SECP256R1())
        self.configure("ES256", pem(key))
        root = self.start()
        for _ in range(600):
            claims = jwt.decode(root.log_in("root").token, key.public_key(), algorithms=["ES256"])
            root.token = jwt.encode(claims, key, "ES256")
            self.assertIsNone(refusal(root.range, "k"), root.token)

    def test_hs256(self):
        self.check("HS256", b"s" * 32, b"s" * 32)

    def test_longer_hashes(self):
        key = rsa.generate_private_key(65537, 2048)
        pairs = {"RS384": key, "RS512": key, "ES384": ec.generate_private_key(ec.SECP384R1()),
                 "ES512": ec.generate_private_key(ec.SECP521R1())}
        for kind, private, public in [*[(kind, pem(key), key.public_key()) for kind, key in pairs.items()],
                                      ("HS384", b"s" * 48, b"s" * 48), ("HS512", b"s" * 64, b"s" * 64)]:
            with self.subTest(kind):
                self.setUp()
                self.check(kind, private, public)

    def check_public(self, kind, key, public):
        """Returns a client and the claims of a valid token."""
        self.configure(kind, public, 0o644)
        self.cluster.start()
        root = self.enterContext(User(self.node.client_address))
        self.assertEqual(refusal(root.enable), "auth: token signing attempted with verify-only key")
        self.assertIn("authentication failed", refusal(root.auth, "Authenticate", name="root", password="wrong"))
        claims = {"username": "root", "revision": root.auth("AuthStatus").authRevision, "exp": int(time.time()) + 3600}
        text = jwt.encode(claims, "x", "HS256").rpartition(".")[0]
        with_public_key = text + "." + jwt.utils.base64url_encode(hmac.digest(public, text.encode(), "sha256")).decode()
        for root.token in (with_public_key, jwt.encode(claims, None, "none"), jwt.encode(claims, key, kind[:2] + "512")):
            self.assertEqual(refusal(root.put, "k", "v"), BAD_TOKEN)
        root.token = jwt.encode(claims, key, kind)
        root.put("k", "v")
        self.assertEqual(web.ask(self.node.client_address, "GET", "/kv/k", headers=basic("root")).status, 200)
        return root, claims

    def test_a_public_key_checks_tokens_also_after_a_reload(self):
        key = rsa.generate_private_key(65537, 2048)
        root, claims = self.check_public("RS256", key, public_pem(key))
        secured.must(e2e.HOLDFASTD, "--reload", str(self.node.pid))
        for signer, expected in (key, None), (rsa.generate_private_key(65537, 2048), BAD_TOKEN):
            root.token = jwt.encode({**claims, "nbf": 1}, signer, "RS256")
            self.assertEqual(refusal(root.put, "k", "v"), expected)

    def test_an_issuer_knows_only_the_revision_before_authentication_is_on(self):
        key = ec.generate_private_key(ec.SECP256R1())
        self.configure("ES256", pem(key), 0o644)
        root = self.start()
        self.assertIn("all users of this machine have access to a key", self.node.log_text())
        earlier = root.token
        root.auth("AuthDisable")
        root.token = None
        revision = root.auth("AuthStatus").authRevision
        root.auth("AuthEnable")
        root.token = jwt.encode({"username": "root", "revision": revision, "exp": int(time.time()) + 3600}, key, "ES256")
        root.put("k", "v")
        root.token = earlier
        self.assertEqual(refusal(root.put, "k", "v"), "etcdserver: revision of auth store is old")

    def test_a_public_key_in_pkcs1(self):
        key = rsa.generate_private_key(65537, 2048)
        self.check_public("RS256", key, public_pem(key, serialization.PublicFormat.PKCS1))

    def test_a_public_key_in_a_certificate(self):
        key = ec.generate_private_key(ec.SECP256R1())
        self.configure("ES256", pem(key))
        self.check_public("ES256", key, secured.must("openssl", "req", "-x509", "-key", self.path, "-subj", "/CN=issuer").encode())

    def replace(self, content, line="new JWT keys are in use"):
        before = self.node.log_text().count(line)
        with open(os.open(self.path + ".new", os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
            file.write(content)
        os.rename(self.path + ".new", self.path)
        e2e.wait_until(lambda: self.node.log_text().count(line) > before, line)

    def accepted(self, root, *tokens):
        answers = []
        for root.token in tokens:
            answers.append(refusal(root.put, "k", "v"))
        self.assertLessEqual(set(answers), {None, BAD_TOKEN})
        return [answer is None for answer in answers]

    def watch(self, token):
        body = json.dumps({"create_request": {"key": web.b64("watched")}})
        stream = self.enterContext(web.Stream(self.node.client_address, "POST", "/v3/watch", body, {"Authorization": token}))
        self.assertTrue(stream.json()["result"]["created"])
        return stream

    def test_a_rotation_of_the_issuers_key(self):
        old, new = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
        root, claims = self.check_public("ES256", old, public_pem(old))
        tokens = [jwt.encode(claims, key, "ES256") for key in (old, new)]
        self.assertEqual(self.accepted(root, *tokens), [True, False])
        of_old = self.watch(tokens[0])
        self.replace(public_pem(old) + public_pem(new))
        self.assertEqual(self.accepted(root, *tokens), [True, True])
        of_new = self.watch(tokens[1])
        self.replace(public_pem(new)[:100], "the old keys stay in use")
        self.assertRegex(self.node.log_text(), "the old keys stay in use.*in PEM")
        self.assertEqual(self.accepted(root, *tokens), [True, True])
        root.put("watched", "1")
        for stream in of_old, of_new:
            self.assertIn("events", stream.json()["result"])
        self.replace(public_pem(new))
        self.assertEqual(self.accepted(root, *tokens), [False, True])
        root.put("watched", "2")
        self.assertIn("events", of_new.json()["result"])
        self.assertIn("error", of_old.json())

    def test_a_rotation_of_the_nodes_key(self):
        pairs = [rsa.generate_private_key(65537, 2048) for _ in range(2)]
        for kind, old, new, between in ("RS256", *map(pem, pairs), b""), ("HS256", b"o" * 32, b"n" * 32, b"\n---\n"):
            with self.subTest(kind):
                self.setUp()
                self.configure(kind, old)
                root = self.start()
                tokens = [root.token]
                for content in old + between + new, new + between + old:
                    self.replace(content)
                    root.token = None
                    tokens.append(root.log_in("root").token)
                    self.assertTrue(all(self.accepted(root, *tokens)))
                self.replace(new)
                self.assertEqual(self.accepted(root, *tokens), [False, False, True])

    def test_files_as_editors_save_them(self):
        keys = [ec.generate_private_key(ec.SECP256R1()) for _ in range(2)]
        root, claims = self.check_public("ES256", keys[0], public_pem(keys[0]))
        tokens = [jwt.encode(claims, key, "ES256") for key in keys]
        for save in (lambda text: codecs.BOM_UTF8 + text.replace(b"\n", b"\r\n"), bytes.strip, lambda text: b"# key\n" + text + b"\n"):
            self.replace(b"".join(save(public_pem(key)) for key in keys))
            self.assertEqual(self.accepted(root, *tokens), [True, True])

    def test_a_secret_counts_with_and_without_its_newline(self):
        lines = b"a" * 64 + b"\r\n" + b"b" * 40
        content = codecs.BOM_UTF8 + lines + b"\r\n"
        self.configure("HS256", content)
        root = self.start()
        claims = jwt.decode(root.token, content, algorithms=["HS256"])
        tokens = [jwt.encode(claims, secret, "HS256") for secret in (content, lines, lines + b"\n", b"a" * 64)]
        self.assertEqual(self.accepted(root, *tokens), [True, True, True, False])

    def test_the_ca_of_a_certificate_makes_no_tokens(self):
        key, ca = (ec.generate_private_key(ec.SECP256R1()) for _ in range(2))
        self.configure("ES256", pem(ca))
        ca_certificate = secured.must("openssl", "req", "-x509", "-key", self.path, "-subj", "/CN=ca").encode()
        with open(self.path + ".ca", "wb") as file:
            file.write(ca_certificate + pem(ca))
        self.configure("ES256", pem(key))
        certificate = secured.must("openssl", "req", "-x509", "-key", self.path, "-subj", "/CN=issuer", "-CA", self.path + ".ca").encode()
        root, claims = self.check_public("ES256", key, certificate + ca_certificate)
        self.assertEqual(self.accepted(root, jwt.encode(claims, ca, "ES256")), [False])

    def test_wrong_keys_are_named(self):
        other = ec.generate_private_key(ec.SECP384R1())
        p384 = pem(ec.generate_private_key(ec.SECP384R1()))
        public = public_pem(ec.generate_private_key(ec.SECP256R1()))
        for kind, key, mode, text in [("HS256", b"short", 0o600, "at least 32 bytes"), ("HS256", b"s" * 32, 0o644, "chmod o="),
                                      ("RS256", p384, 0o600, "an RSA key"), ("ES256", p384, 0o600, "P-256"),
                                      ("ES256", b"text", 0o600, "in PEM"), ("jwt", b"", 0o600, "expected simple, RS256"),
                                      ("HS256", public, 0o644, "is not a secret"), ("HS256", public, 0o600, "is not a secret"),
                                      ("HS256", b"s" * 32 + b"\n---\n" + public, 0o600, "is not a secret"),
                                      ("HS256", public.decode().encode("utf-16"), 0o600, "UTF-16"),
                                      ("ES256", public.decode().encode("utf-16"), 0o600, "UTF-16"),
                                      ("HS256", b"s" * 32 + b"\n---\nshort", 0o600, "at least 32 bytes"),
                                      ("HS256", b"\n---\n".join(c * 32 for c in (b"a", b"b", b"c")), 0o600, "more than two"),
                                      ("ES256", public + public[:90], 0o644, "in PEM"), ("HS256", b"", 0o600, "at least 32 bytes"),
                                      ("RS256", public, 0o644, "an RSA key"),
                                      ("ES256", public, 0o646, "chmod o="), ("ES384", public_pem(other) + p384, 0o644, "chmod o="),
                                      ("ES256", public[:60], 0o644, "in PEM"), ("HS512", b"s" * 63, 0o600, "at least 64 bytes"),
                                      ("simple", b"", 0o600, "use no key")]:
            self.configure(kind, key, mode)
            code, _, err = e2e.run([e2e.HOLDFASTD, "--check-config", self.node.config_path])
            self.assertEqual(code, 78)
            self.assertIn(text, err)


class Audit(OneNode):
    def setUp(self):
        super().setUp()
        self.node.write_config(extra=f'auth = {{ bcrypt_cost = 4; audit_log = "{self.path}"; }};')
        self.root = self.start()

    def lines(self):
        with open(self.path) as file:
            text = file.read()
        self.assertNotRegex(text, r"secret|\$2b\$|" + self.root.token)
        return [json.loads(line) for line in text.split("\n")[:-1]]

    def test_one_line_for_each_change_and_refusal(self):
        self.root.add("ann")
        ann = self.enterContext(User(self.node.client_address)).log_in("ann")
        ann.put('ann/"\n', "secret")
        ann.range("ann/k")
        refusal(ann.put, b"\xff", "secret")
        refusal(ann.range, "k")
        refusal(ann.auth, "Authenticate", name="secret as a name")
        refusal(self.root.ask, "Cluster", "MemberRemove", ID=5)
        web.ask(self.node.client_address, "DELETE", "/kv/ann/k", headers=basic("ann"))
        self.node.terminate()
        lines = self.lines()[8:]
        for line in lines:
            self.assertRegex(line.pop("time") + line.pop("address"), r"^2\d{3}-\d\d-\d\dT[\d:]{8}\.\d{3}Z127\.0\.0\.1:\d+$")
        self.assertEqual(lines, [
            {"user": "root", "method": "RoleGrantPermission", "target_role": "ann", "key": "ann/", "result": "ok"},
            {"user": "ann", "method": "Put", "key": 'ann/"\n', "result": "ok"},
            {"user": "ann", "method": "Put", "key_base64": "/w==", "result": "permission denied"},
            {"user": "ann", "method": "Range", "key": "k", "result": "permission denied"},
            {"user": "", "method": "Authenticate", "result": "authentication failed, invalid user ID or password"},
            {"user": "root", "method": "MemberRemove", "result": "etcdserver: member not found"},
            {"user": "ann", "method": "DELETE", "key": "ann/k", "result": "ok"}])

    def test_a_full_disk_stops_no_call_and_lost_lines_are_counted(self):
        e2e.wait_until(lambda: len(self.lines()) == 5, "the first lines")
        os.remove(self.path)
        os.symlink("/dev/full", self.path)
        self.root.put("lost", "v")
        self.node.wait_log("audit log cannot be written")
        os.remove(self.path)
        self.root.put("kept", "v")
        self.node.terminate()
        self.assertCountEqual([line.get("key") or line["dropped_lines"] for line in self.lines()], ["kept", 1])


if __name__ == "__main__":
    e2e.main()
