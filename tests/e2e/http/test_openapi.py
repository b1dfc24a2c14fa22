# SPDX-License-Identifier: Apache-2.0
"""A node serves the OpenAPI file, and the file fits to the node. `make test-openapi` also compares the answers with it."""
import itertools
import json
import pathlib
import re

from harness import cluster as e2e, web

ROOT = pathlib.Path(e2e.ROOT)
FILE = (ROOT / "src/web/openapi.json").read_bytes()
API = json.loads(FILE)


def described_parameters(path, method):
    parameters = API["paths"][path][method].get("parameters", [])
    resolved = [API["components"]["parameters"][one["$ref"].rpartition("/")[2]] if "$ref" in one else one for one in parameters]
    return {one["name"] for one in resolved if one["in"] == "query"}


class OpenApi(e2e.ClusterTest):
    count = 1
    extra = "web = { console = false; };"

    def ask(self, method, path, headers=None):
        return web.ask(self.cluster["n1"].client_address, method, path, headers=headers)

    def test_a_node_without_a_console_serves_the_file(self):
        answer = self.ask("GET", "/openapi.json")
        self.assertEqual((answer.status, answer.headers["content-type"], answer.body), (200, "application/json", FILE))
        self.assertNotIn(self.cluster["n1"].client_address, str(answer.headers))
        self.assertEqual(self.ask("GET", "/openapi.json", {"If-None-Match": answer.headers["etag"]}).status, 304)
        self.assertEqual(self.ask("HEAD", "/openapi.json").status, 200)
        self.assertEqual(self.ask("PUT", "/openapi.json").status, 405)
        self.assertEqual(self.ask("GET", "/openapi.json/").status, 404)

    def test_the_file_has_the_version_of_the_node(self):
        self.assertEqual(API["info"]["version"], self.ask("GET", "/version").json["holdfast"])

    def accepts(self, method, path, name):
        """A parameter may need another one beside it, `type` needs a name, and `after` must begin with the key."""
        for other, value in itertools.product(("", "prefix&", "add=1&"), ("1", "text", "key")):
            target = path.format(key="key") + f"?{other}{name}={value}"
            with web.Stream(self.cluster["n1"].client_address, method.upper(), target) as answer:
                if answer.status != 400:
                    return True
        return False

    def test_the_file_names_the_parameters_that_the_node_accepts(self):
        """Each word that the parser has in quotes might be a parameter, so the test tries them all."""
        words = set(re.findall(r'"([a-z_]+)"', (ROOT / "src/api/web/web_rest.c").read_text()))
        self.assertEqual(self.ask("PUT", "/kv/key").status, 200)  # so that wait=1 finds a change
        calls = [("/kv/{key}", method) for method in ("get", "head", "put", "post", "delete")] + [("/watch/{key}", "get")]
        for path, method in calls:
            with self.subTest(path=path, method=method):
                self.assertEqual({word for word in words if self.accepts(method, path, word)}, described_parameters(path, method))


if __name__ == "__main__":
    e2e.main()
