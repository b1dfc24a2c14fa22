#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""`holdfastctl config from-etcd`: etcd's flags, variables and YAML become keys, or are refused by their own names. No node runs."""
import pathlib
import re
import subprocess
import tempfile
import unittest

from harness import cluster as e2e, etcd

STAND_IN = f"{e2e.BIN}/holdfast-etcd"
TLS = "--listen-client-urls=https://127.0.0.1:1 --cert-file=/c --key-file=/k "
PEER_TLS = "--listen-peer-urls=https://127.0.0.1:2 --peer-cert-file=/c --peer-key-file=/k "
YAML = ["--", "--config-file", "file"]


def keys_of(text):
    """{"group.key": value} of a printed configuration."""
    keys, group = {}, ""
    for name, value in re.findall(r'^ *(\w+) = ("(?:\\.|[^"])*"|\w+|\{)', text, re.MULTILINE):
        if value == "{":
            group = name + "."
        else:
            keys[group + name] = value.removeprefix('"').removesuffix('"')
    return keys


class Settings(unittest.TestCase):
    def setUp(self):
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def translate(self, words, file="", **variables):
        """words: etcd's flags as one text, or the command's arguments as a list."""
        (self.folder / "file").write_text(file)
        words = ["--", *words.split()] if isinstance(words, str) else words
        return subprocess.run([e2e.HOLDFASTCTL, "config", "from-etcd", *words], env=variables, cwd=self.folder,
                              capture_output=True, text=True, timeout=e2e.LIMIT_S, check=False)

    def gives(self, expected, words, file="", **variables):
        done = self.translate(words, file, **variables)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual({key: keys_of(done.stdout).get(key) for key in expected}, expected)
        return done

    def refuses(self, source, words, file="", **variables):
        with self.subTest(words=words, file=file[:80], variables=variables):
            done = self.translate(words, file, **variables)
            self.assertIn(done.returncode, (e2e.EXIT_FAILURE, e2e.EXIT_USAGE))
            self.assertEqual(done.stdout, "")
            self.assertRegex(done.stderr, rf"\Aholdfastctl: {re.escape(source)}: [ -~]+\n\Z")

    def test_etcds_defaults_apply(self):
        self.gives({"node": "default", "cluster": "etcd-cluster", "data_dir": f"{self.folder}/default.etcd", "compaction.keep_s": "0",
                    "listen_client": "127.0.0.1:2379", "listen_peer": "127.0.0.1:2380", "membership.admit": "declared",
                    "membership.voters": "1", "membership.heal_after_s": "0", "membership.remove_after_s": "0",
                    "auth.status": None, "auth.metrics": "false", "web.origins": None}, [])

    def test_every_flag_of_etcds_help_is_known_with_its_type(self):
        flags = re.findall(r"^ +(--[a-z0-9-]+)(.*)", "".join(e2e.run([etcd.ETCD, "--help"])[1:]), re.MULTILINE)
        self.assertGreater(len(flags), 70)
        listed = e2e.run([STAND_IN, "--help"])[1].split()
        for flag, default in flags:
            with self.subTest(flag):
                self.assertIn(flag.replace("experimental-", ""), listed)
                if default:
                    is_bool = re.match(r" '?(true|false)", default) is not None
                    self.assertEqual(e2e.run([STAND_IN, "--version", flag])[0], 0 if is_bool else e2e.EXIT_USAGE)

    def test_the_version_has_the_line_that_installers_read(self):
        self.assertRegex(e2e.run([STAND_IN, "-version"])[1], r"\Aetcd Version: 3\.\d+\.\d+\nholdfast Version: ")

    def test_flags_become_keys(self):
        suites = ",".join(f"TLS_ECDHE_{key}_WITH_{cipher}" for key in ("RSA", "ECDSA")
                          for cipher in ("AES_128_GCM_SHA256", "AES_256_GCM_SHA384", "CHACHA20_POLY1305_SHA256"))
        for flags, expected in {
            "/usr/bin/etcd -name a --name=b -debug=T -heartbeat-interval 0x10":
                {"node": "b", "log.level": "debug", "raft.heartbeat_ms": "16"},
            "--log-level=warn --force-new-cluster=0 --proxy off --discovery=": {"log.level": "warning"},
            "--auto-compaction-retention 8": {"compaction.keep_s": "28800"},
            "--auto-compaction-retention 1h0.5m": {"compaction.keep_s": "3630"},
            "--auto-compaction-retention 9 --auto-compaction-mode revision": {"compaction.keep_s": "0", "compaction.keep_revisions": "9"},
            "--experimental-watch-progress-notify-interval=5s": {"watch.progress_interval_ms": "5000"},
            "--max-request-bytes=33554432 --max-txn-ops=7": {"client.request_bytes_max": "3145728", "client.txn_ops_max": "7"},
            "--listen-client-urls=http://localhost:1,http://127.0.0.1:1,http://[::1]:1": {"listen_client": "127.0.0.1:1, [::1]:1"},
            "--listen-client-urls=http://0.0.0.0:1,http://[::1]:1": {"listen_client": "0.0.0.0:1, [::1]:1"},
            "--name s --initial-cluster s=http://0.0.0.0:2 --advertise-client-urls http://0.0.0.0:1": {"node": "s"},
            "--name a --initial-cluster a=http://a:2,b=http://b:2,b=http://c:2 --initial-cluster-state existing": {"join": "b:2"},
            "--discovery-srv x.test --discovery-srv-name k --initial-cluster-state existing":
                {"discovery_srv": "_etcd-server-k._tcp.x.test"},
            "--auth-token jwt,pub-key=/p,sign-method=RS512": {"auth.token": "RS512"},
            "--auth-token jwt,pub-key=/p,priv-key=/s,sign-method=RS256,ttl=10m": {"auth.jwt_key": "/s", "auth.token_ttl_s": "600"},
            "--auth-token jwt,pub-key=/p,sign-method=ES256": {"auth.token": "ES256", "auth.jwt_key": "/p"},
            "--cors https://a.test --host-whitelist a.test": {"web.origins": "https://a.test", "web.hosts": "a.test"},
            TLS + "--listen-client-http-urls=http://127.0.0.1:3": {"listen_client": "127.0.0.1:1, http://127.0.0.1:3"},
            TLS + "--trusted-ca-file=/ca --client-crl-file=/crl": {"client_tls.name_is_user": "false", "client_tls.crl_file": "/crl"},
            TLS + "--tls-min-version=TLS1.2 --cipher-suites=" + suites: {"client_tls.cert_file": "/c"},
            PEER_TLS + "--peer-trusted-ca-file=/ca --peer-crl-file=/crl": {"peer_tls.crl_file": "/crl", "peer_tls.by_host": "true"},
            PEER_TLS + "--peer-client-cert-file=/c --peer-skip-client-san-verification": {"peer_tls.verify": "false"},
            PEER_TLS + "--peer-auto-tls --peer-trusted-ca-file=/ca --peer-cert-allowed-cn=a,b":
                {"peer_tls.cert_file": "/c", "peer_tls.allowed_names": "CN=a, CN=b", "peer_tls.verify": None},
            "--auto-tls --listen-client-urls=https://127.0.0.1:1 --data-dir=/d": {"client_tls.key_file": "/d/fixtures/client/key.pem"},
            TLS + "--cipher-suites=TLS_AES_128_GCM_SHA256": {"client_tls.min_version": "1.3", "client_tls.ciphers": None},
            "--cert-file=/c --tls-min-version=TLS1.3 --force-new-cluster": {"client_tls.cert_file": None, "client_tls.min_version": None},
        }.items():
            with self.subTest(flags):
                self.gives(expected, flags)

    def test_insecure_is_set_only_if_the_flags_leave_a_port_open(self):
        self.assertNotIn("insecure", self.gives({}, "").stdout)
        for words in ("--listen-client-urls=http://0.0.0.0:1", "--listen-peer-urls=http://10.1.2.3:2"):
            self.assertIn("\ninsecure = true;", self.gives({}, words).stdout)

    def test_a_restriction_that_would_not_hold_is_refused(self):
        for flag in ("--client-cert-allowed-hostname=a", "--peer-cert-allowed-cn=a", "--peer-cert-allowed-hostname=a", "--client-cert-auth",
                     "--client-crl-file=/crl", "--peer-client-cert-auth", "--tls-max-version=TLS1.2", "--cipher-suites=TLS_AES_128_SHA",
                     "--enable-grpc-gateway=false", "--bcrypt-cost=20", "--auth-token=jwt,sign-method=HS256,pub-key=/p",
                     "--initial-cluster=default=https://a:2", "--listen-client-urls=https://a:1,http://a:1,https://b:1"):
            self.refuses(flag.split("=")[0], TLS + flag)
        for flag in ("--peer-client-cert-auth", "--peer-crl-file=/crl", "--peer-cert-allowed-cn=a", "--peer-client-cert-file=/other"):
            self.refuses(flag.split("=")[0], PEER_TLS + flag)
        for flag in ("--peer-cert-allowed-cn=,", "--peer-cert-allowed-hostname=CN=a",
                     "--peer-cert-allowed-cn=a --peer-cert-allowed-hostname=b"):
            self.refuses(flag.split("=")[0], PEER_TLS + "--peer-trusted-ca-file=/ca " + flag)
        self.refuses("--client-cert-auth", "--client-cert-auth --trusted-ca-file=/ca")
        self.refuses("--peer-trusted-ca-file", "--listen-peer-urls=https://127.0.0.1:2 --peer-auto-tls --peer-trusted-ca-file=/ca")
        self.refuses("--self-signed-cert-validity", "--listen-client-urls=https://a:1 --auto-tls --self-signed-cert-validity=0")
        self.gives({}, ["file"], "ETCD_ROOT_PASSWORD=secret\nETCD_DAEMON_USER=etcd")
        self.refuses("ETCD_ROOT_PASSWORD", "", ETCD_ROOT_PASSWORD="secret", ETCD_DAEMON_USER="")
        self.refuses("ETCD_ROOT_PASSWORD", "", ETCD_ROOT_PASSWORD="secret")
        self.refuses("ETCD_CLIENT_CERT_AUTH", YAML, "name: a", ETCD_CLIENT_CERT_AUTH="true")

    def test_a_mistake_names_the_flag(self):
        many = ",".join(f"n{i}=http://h:{i}" for i in range(1, 99))
        for flag in ("--nmae=a", "--name", "grpc-proxy", "--debug=yes", "--debug=", "--election-timeout=1s", "--election-timeout=200",
                     "--heartbeat-interval=-1", "--heartbeat-interval=" + "9" * 19, "--max-txn-ops=0", "--log-level=loud",
                     "--auto-compaction-mode=x", "--auto-compaction-retention=1d", "--watch-progress-notify-interval=5",
                     "--listen-client-urls=a:1", "--listen-client-urls=,", "--listen-client-urls=http://a:1/x",
                     "--listen-client-urls=https://a:1",
                     "--listen-peer-urls=http://127.0.0.1:2379", "--listen-peer-urls=unix://a:1", "--advertise-client-urls=http://a",
                     "--initial-cluster=a", "--initial-cluster=a=http://a:1", "--initial-cluster=default=", "--initial-cluster-state=old",
                     "--initial-cluster=default=http://a:1,b=http://a:1", "--initial-cluster=default=http://a:1," + many,
                     "--cors=a.test", "--auth-token=jwt,ttl", "--data-dir=/" + "x" * 5000, "--data-dir=/\x1b[2J",
                     "--listen-metrics-urls=https://a:3", "--advertise-client-urls=http://a:0", "--discovery-srv=x.test", "--proxy=on",
                     "--initial-cluster=default=http://a:1,b=http://b:0"):
            self.refuses(flag.split("=")[0], flag)

    def test_the_report_names_each_setting_and_no_secret(self):
        done = self.gives({}, "--data-dir /d --snapshot-count 5 --discovery-password secret", ETCD_MAX_WALS="1", ETCD_MINE="secret")
        self.assertEqual(done.stderr.splitlines(), ['holdfastctl: --data-dir: data_dir = "/d"',
                                                    "holdfastctl: ignored: --snapshot-count, ETCD_MAX_WALS, --discovery-password",
                                                    "holdfastctl: ignored, and unknown to etcd: ETCD_MINE"])

    def test_precedence_is_etcds(self):
        self.gives({"node": "a", "cluster": "etcd-cluster"}, "", ETCD_NAME="a", ETCD_INITIAL_CLUSTER_TOKEN="")
        self.refuses("ETCD_NAME", "--name b", ETCD_NAME="a")
        self.gives({"node": "c", "log.level": None}, "--name b --debug", "name: c", ETCD_NAME="a", ETCD_CONFIG_FILE="file")

    def test_a_file_of_variables(self):
        self.gives({"node": "b", "data_dir": "/a $b", "listen_client": "a:1, b:1", "client.txn_ops_max": "7", "log.level": "debug"},
                   ["file"], "\ufeff# it's a comment\n[member]\nETCD_NAME=a\nexport ETCD_NAME = b \r\n\nETCD_DATA_DIR='/a $b'\n"
                   'ETCD_LISTEN_CLIENT_URLS="http://a:1,\\\nhttp://b:1"\nDAEMON_ARGS="--max-txn-ops 7 --debug"', ETCD_NAME="unit")
        for line in ("name: a", "ETCD_NAME='a", "ETCD_NAME=$(hostname)", "ETCD_NAME=a # first", "[member] ETCD_NAME=a"):
            self.refuses("file:2", ["file"], "\n" + line)
        self.gives({"node": "a", "data_dir": "/d"}, ["file"], "# old line ends\rETCD_NAME=a\rETCD_DATA_DIR=/d\rNICE=-5")
        self.refuses("ETCD_LISTEN_CLIENT_URLS", ["file"], "ETCD_LISTEN_CLIENT_URLS='unix:///a b'")
        self.refuses("file", ["file"], "#" * 200000)
        for path in ("missing", "."):
            self.refuses(path, [path])

    def test_settings_in_another_form_do_not_become_defaults(self):
        for text in ("[Unit]\nDescription=$1", "[Service]\nExecStart=/bin/etcd \\\n --name a", "ExecStart = /bin/etcd", "[Container]",
                     "EnvironmentFile=-/etc/etcd.env", 'Environment="ETCD_TRUSTED_CA_FILE=/ca"'):
            self.refuses("file:2", ["file"], "ETCD_NAME=a\n" + text)
            self.assertIn("systemd unit", self.translate(["file"], text).stderr)
        for line in ('ETCD_OPTS="--client-crl-file /crl"', "command='etcd -name=a'", 'ETCD_DEBUG=1 ETCD_NAME="a"',
                     "A=\"B=1 'ETCD_NAME=a'\""):
            self.refuses(line.split("=")[0], ["file"], line)
        self.refuses("file", ["file"], '[member]\nname = "a"\ndata_dir = "/d"')
        self.gives({"node": "default"}, ["file"], "# ETCD_NAME=a")

    def test_numbers_are_read_as_etcd_reads_them(self):
        """The expected values are those of etcd 3.4."""
        both = {"16": "16", "0x1F": "31", "020": "16", "0o20": "16", "0B101": "5", "1_000": "1000", "0x_10": "16"}
        only_yaml = {"1.024e+03": "1024", "1E3": "1000", "16.0": "16", "16.": "16", ".5e1": "5", "+16": "16", "09": "9", "1__0_": "10"}
        for text, number in (both | only_yaml).items():
            self.gives({"client.txn_ops_max": number}, YAML, f"max-txn-ops: {text}")
        for text, number in both.items():
            self.gives({"client.txn_ops_max": number}, "", ETCD_MAX_TXN_OPS=text)
        for text in (*only_yaml, "_1", "0x", "0b2", str(2**64)):
            self.refuses("--max-txn-ops", f"--max-txn-ops={text}")
        for text in ("1.5", "-1e3", "1e30", ".inf", "nan", "0x1p4", "1e", "'1e3'"):
            self.refuses("max-txn-ops (file:1)", YAML, f"max-txn-ops: {text}")
        self.gives({"client.request_bytes_max": "2097152", "watch.progress_interval_ms": "5000", "auth.token_ttl_s": "300"}, YAML,
                   "max-request-bytes: 2.097152e+06\nwatch-progress-notify-interval: 5e+09\nauth-token-ttl: 3e2")
        self.gives({"compaction.keep_revisions": "10"}, "--auto-compaction-mode=revision --auto-compaction-retention=010")
        self.gives({"compaction.keep_s": "7200"}, "--auto-compaction-retention=+2")
        self.refuses("--auto-compaction-retention", "--auto-compaction-retention=0x10 --auto-compaction-mode=revision")

    def test_a_yaml_file(self):
        self.gives({"node": "7", "client_tls.name_is_user": "true", "peer_tls.ca_file": "/ca", "watch.progress_interval_ms": "5000"},
                   YAML, """
            Name: 7
            wal-dir:
            cors: ~
            log-outputs: [stderr]
            socket-options: {reuse-port: true}
            watch-progress-notify-interval: 5000000000
            listen-client-urls: https://a:1
            listen-peer-urls: https://a:2
            client-transport-security: &tls
              {cert-file: /c, key-file: /k, trusted-ca-file: /ca, client-cert-auth: yes, auto-tls: false, allowed-cn: []}
            peer-transport-security: *tls
            """)
        self.gives({"client_tls.allowed_names": "CN=a b, CN=c", "client_tls.ciphers": "TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256"}, YAML, """
            listen-client-urls: https://a:1
            client-transport-security: {cert-file: /c, key-file: /k, trusted-ca-file: /ca, allowed-cn: [a b, c]}
            peer-transport-security: {skip-client-san-verification: true}
            cipher-suites: [TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256, TLS_RSA_WITH_AES_128_CBC_SHA, TLS_RSA_WITH_3DES_EDE_CBC_SHA]
            """)
        for source, text in {
            "client-transport-security.client-cert-aut (file:2)": "client-transport-security:\n  client-cert-aut: true",
            "peer-transport-security.allowed-cn (file:1)": "peer-transport-security: {allowed-cn: [a]}",
            "client-transport-security.allowed-cn (file:2)":
                'listen-client-urls: https://a:1\nclient-transport-security: {cert-file: /c, key-file: /k, trusted-ca-file: /ca, '
                'allowed-cn: ["a,b"]}',
            "client-transport-securty (file:1)": "client-transport-securty: {client-cert-auth: true}",
            "peer-transport-security (file:1)": "peer-transport-security: true",
            "name (file:1)": "name: &a [*a]", "name (file:2)": "name: a\nname: b", "cors (file:1)": 'cors: "a\\0b"',
            "file": "[" * 100000, "file:1": "ETCD_NAME=a", "file:2": "name: a\n\tb: c", "file:3": "name: a\n---\nname: b",
        }.items():
            self.refuses(source, YAML, text)

    def test_variables_set_holdfasts_own_keys(self):
        self.gives({"backup.to": "/b", "auth.status": "false", "compaction.keep_s": "9"}, YAML, "auto-compaction-retention: '1'",
                   HOLDFAST_SET_BACKUP_TO="/b", HOLDFAST_SET_AUTH_STATUS="false", HOLDFAST_SET_COMPACTION_KEEP_S="9")
        for key in ("BACKUP_TOO", "BACKUP_TO", "WEB_CONSOLE", "CLIENT_THREADS", "MEMBERS_ZONE", "DATA_DIR"):
            self.refuses("HOLDFAST_SET_" + key, "", **{"HOLDFAST_SET_" + key: "1; x = 2"})

    def test_text_stays_text(self):
        path = self.folder / "a\nbootstrap = true; \x1b#"
        path.write_text("""{name: "ü\\n\\"", data-dir: '/a\\"; bootstrap = true; #'}""")
        done = self.gives({}, ["--", "--config-file", str(path)])
        self.assertNotIn("\x1b", done.stdout + done.stderr)
        read = keys_of(e2e.run([e2e.HOLDFASTD, "-c", "/dev/stdin", "--print-config"], done.stdout)[1])
        self.assertEqual((read["bootstrap"], read["data_dir"]), ("false", r'/a\\\"; bootstrap = true; #'))

    def test_any_names_work_and_stay_apart(self):
        self.gives({"node": "a_b-24582c4c"}, ["--", "--name", "a b"])  # data directories have this name in them
        tokens = ["a/b", "a+b", "a_b", "x" * 99, "x" * 100]
        self.assertEqual(len({keys_of(self.gives({}, "", ETCD_INITIAL_CLUSTER_TOKEN=t).stdout)["cluster"] for t in tokens}), len(tokens))


if __name__ == "__main__":
    e2e.main()
