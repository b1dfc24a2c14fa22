/* SPDX-License-Identifier: Apache-2.0 */
/* flags.c: the table of flags.h. The readers of flags, variables and YAML, the report and --help all use it. */
#include "dropin/flags.h"

#include <string.h>

#define EXPERIMENTAL "experimental-"

#define NO_DISCOVERY "holdfast does not support discovery services; list the members in --initial-cluster"
#define NO_GATEWAY   "accepted; only etcd's gateway uses it, to connect to the client port"
#define NO_V2        "holdfast has no v2 API"

const struct flag flag_table[] = {
    {"config-file", FLAG_TEXT, FLAG_USED, NULL, "a YAML file that replaces all flags and ETCD_* variables"},
    {"name", FLAG_TEXT, FLAG_USED, "default", "node"},
    {"data-dir", FLAG_PATH, FLAG_USED, NULL, "data_dir"},
    {"initial-cluster-token", FLAG_TEXT, FLAG_USED, "etcd-cluster", "cluster"},
    {"initial-cluster", FLAG_TEXT, FLAG_USED, NULL, "members"},
    {"initial-advertise-peer-urls", FLAG_TEXT, FLAG_USED, "http://localhost:2380", "members"},
    {"advertise-client-urls", FLAG_TEXT, FLAG_USED, NULL, "members"},
    {"initial-cluster-state", FLAG_TEXT, FLAG_USED, "new", "join"},
    {"force-new-cluster", FLAG_BOOL, FLAG_USED, NULL, "runs holdfastctl recover --force at every start"},
    {"strict-reconfig-check", FLAG_BOOL, FLAG_USED, "true", "the holdfastd option of the same name"},
    {"discovery-srv", FLAG_TEXT, FLAG_USED, NULL, "discovery_srv, only to join"},
    {"discovery-srv-name", FLAG_TEXT, FLAG_USED, NULL, "discovery_srv, only to join"},
    {"listen-client-urls", FLAG_TEXT, FLAG_USED, "http://localhost:2379", "listen_client"},
    {"listen-client-http-urls", FLAG_TEXT, FLAG_USED, NULL, "listen_client"},
    {"listen-peer-urls", FLAG_TEXT, FLAG_USED, "http://localhost:2380", "listen_peer"},
    {"listen-metrics-urls", FLAG_TEXT, FLAG_USED, NULL, "listen_metrics"},
    {"heartbeat-interval", FLAG_NUMBER, FLAG_USED, NULL, "raft.heartbeat_ms"},
    {"election-timeout", FLAG_NUMBER, FLAG_USED, NULL, "raft.election_timeout_ms"},
    {"auto-compaction-mode", FLAG_TEXT, FLAG_USED, "periodic", "compaction.keep_s or compaction.keep_revisions"},
    {"auto-compaction-retention", FLAG_NUMBER, FLAG_USED, "0", "compaction.keep_s or compaction.keep_revisions"},
    {"max-request-bytes", FLAG_NUMBER, FLAG_USED, NULL, "client.request_bytes_max"},
    {"max-txn-ops", FLAG_NUMBER, FLAG_USED, NULL, "client.txn_ops_max"},
    {"max-concurrent-streams", FLAG_NUMBER, FLAG_USED, NULL, "client.streams_per_connection_max"},
    {"watch-progress-notify-interval", FLAG_DURATION, FLAG_USED, NULL, "watch.progress_interval_ms"},
    {"self-signed-cert-validity", FLAG_NUMBER, FLAG_USED, "1", "validity of auto-TLS certificates, in years"},
    {"log-level", FLAG_TEXT, FLAG_USED, NULL, "log.level"},
    {"debug", FLAG_BOOL, FLAG_USED, NULL, "log.level"},

    {"cert-file", FLAG_PATH, FLAG_GUARD, NULL, "client_tls.cert_file"},
    {"key-file", FLAG_PATH, FLAG_GUARD, NULL, "client_tls.key_file"},
    {"trusted-ca-file", FLAG_PATH, FLAG_GUARD, NULL, "client_tls.ca_file"},
    {"client-crl-file", FLAG_PATH, FLAG_GUARD, NULL, "client_tls.crl_file"},
    {"client-cert-auth", FLAG_BOOL, FLAG_GUARD, NULL, "client_tls.name_is_user"},
    {"peer-cert-file", FLAG_PATH, FLAG_GUARD, NULL, "peer_tls.cert_file"},
    {"peer-key-file", FLAG_PATH, FLAG_GUARD, NULL, "peer_tls.key_file"},
    {"peer-trusted-ca-file", FLAG_PATH, FLAG_GUARD, NULL, "peer_tls.ca_file"},
    {"peer-crl-file", FLAG_PATH, FLAG_GUARD, NULL, "peer_tls.crl_file"},
    {"peer-client-cert-auth", FLAG_BOOL, FLAG_GUARD, NULL, "peer certificates are always required once a CA is set"},
    {"peer-client-cert-file", FLAG_PATH, FLAG_GUARD, NULL, "accepted if it is the same file as --peer-cert-file"},
    {"peer-client-key-file", FLAG_PATH, FLAG_GUARD, NULL, "accepted if it is the same file as --peer-key-file"},
    {"peer-skip-client-san-verification", FLAG_BOOL, FLAG_GUARD, NULL,
     "accepted; a peer may connect from any address, but its certificate must name the member or its host"},
    {"client-cert-file", FLAG_TEXT, FLAG_GUARD, NULL, NO_GATEWAY},
    {"client-key-file", FLAG_TEXT, FLAG_GUARD, NULL, NO_GATEWAY},
    {"client-cert-allowed-hostname", FLAG_TEXT, FLAG_GUARD, NULL, "client_tls.allowed_names"},
    {"client-cert-allowed-cn", FLAG_TEXT, FLAG_GUARD, NULL, "client_tls.allowed_names"}, /* etcd has it only in YAML */
    {"peer-cert-allowed-cn", FLAG_TEXT, FLAG_GUARD, NULL, "peer_tls.allowed_names"},
    {"peer-cert-allowed-hostname", FLAG_TEXT, FLAG_GUARD, NULL, "peer_tls.allowed_names"},
    {"auto-tls", FLAG_BOOL, FLAG_GUARD, NULL, "a self-signed certificate in DATA_DIR/fixtures/client"},
    {"peer-auto-tls", FLAG_BOOL, FLAG_GUARD, NULL, "one in DATA_DIR/fixtures/peer, and peer_tls.verify"},
    {"tls-min-version", FLAG_TEXT, FLAG_GUARD, "TLS1.2", "client_tls.min_version"},
    {"tls-max-version", FLAG_TEXT, FLAG_GUARD, "TLS1.3", "rejected if it excludes TLS 1.3"},
    {"cipher-suites", FLAG_TEXT, FLAG_GUARD, NULL, "client_tls.ciphers"},
    {"auth-token", FLAG_TEXT, FLAG_GUARD, "simple", "auth.token, auth.jwt_key, auth.token_ttl_s"},
    {"auth-token-ttl", FLAG_NUMBER, FLAG_GUARD, NULL, "auth.token_ttl_s"},
    {"bcrypt-cost", FLAG_NUMBER, FLAG_GUARD, NULL, "auth.bcrypt_cost"},
    {"cors", FLAG_TEXT, FLAG_GUARD, NULL, "web.origins"},
    {"host-whitelist", FLAG_TEXT, FLAG_GUARD, NULL, "web.hosts, web.hosts_only"},

    {"enable-grpc-gateway", FLAG_BOOL, FLAG_REFUSED, "true",
     "holdfast always serves JSON, with the same permissions as gRPC"},
    {"discovery", FLAG_TEXT, FLAG_REFUSED, NULL, NO_DISCOVERY},
    {"discovery-token", FLAG_TEXT, FLAG_REFUSED, NULL, NO_DISCOVERY},
    {"discovery-endpoints", FLAG_TEXT, FLAG_REFUSED, NULL, NO_DISCOVERY},
    {"proxy", FLAG_TEXT, FLAG_REFUSED, "off", NO_V2},

    {"enable-v2", FLAG_BOOL, FLAG_IGNORED, NULL, NO_V2},
    {"enable-v2v3", FLAG_TEXT, FLAG_IGNORED, NULL, NO_V2},
    {"wal-dir", FLAG_TEXT, FLAG_IGNORED, NULL, "the log is in the data directory"},
    {"log-outputs", FLAG_TEXT, FLAG_IGNORED, "default", "holdfast logs to standard error"},
    {"enable-distributed-tracing", FLAG_BOOL, FLAG_IGNORED, NULL, "holdfast does not support tracing"},

    /* storage */
    {"quota-backend-bytes", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"snapshot-count", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"snapshot-catchup-entries", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"max-snapshots", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"max-wals", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"backend-batch-interval", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"backend-batch-limit", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"backend-bbolt-freelist-type", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"bootstrap-defrag-threshold-megabytes", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"compaction-batch-limit", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"compaction-sleep-interval", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"compact-hash-check-enabled", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"compact-hash-check-time", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"corrupt-check-time", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"initial-corrupt-check", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"enable-lease-checkpoint", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"enable-lease-checkpoint-persist", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"memory-mlock", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"stop-grpc-service-on-defrag", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"txn-mode-write-with-shared-buffer", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"unsafe-no-fsync", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"feature-gates", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},

    /* consensus and connections */
    {"initial-election-tick-advance", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"pre-vote", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"max-learners", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"downgrade-check-time", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"next-cluster-version-compatible", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"wait-cluster-ready-timeout", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"raft-read-timeout", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"raft-write-timeout", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"grpc-keepalive-interval", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"grpc-keepalive-min-time", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"grpc-keepalive-timeout", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"socket-reuse-address", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"socket-reuse-port", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},

    /* logs and metrics */
    {"logger", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"log-output", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"log-format", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"log-package-levels", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"enable-log-rotation", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"log-rotation-config-json", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"warning-apply-duration", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"warning-unary-request-duration", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"metrics", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"enable-pprof", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"distributed-tracing-address", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"distributed-tracing-instance-id", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"distributed-tracing-sampling-rate", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"distributed-tracing-service-name", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},

    /* details of features that are refused above */
    {"v2-deprecation", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-fallback", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-proxy", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-cacert", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-cert", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-key", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-user", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-password", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-dial-timeout", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-request-timeout", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-keepalive-time", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-keepalive-timeout", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"discovery-insecure-transport", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"discovery-insecure-skip-tls-verify", FLAG_BOOL, FLAG_IGNORED, NULL, NULL},
    {"proxy-dial-timeout", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"proxy-failure-wait", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"proxy-read-timeout", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"proxy-refresh-interval", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
    {"proxy-write-timeout", FLAG_TEXT, FLAG_IGNORED, NULL, NULL},
};
const size_t flag_count = ARRAY_COUNT(flag_table);

const struct flag *flag_find(const char *name)
{
    name += strncmp(name, EXPERIMENTAL, strlen(EXPERIMENTAL)) == 0 ? strlen(EXPERIMENTAL) : 0;
    for (size_t i = 0; i < flag_count; i++) {
        if (strcmp(flag_table[i].name, name) == 0) {
            return &flag_table[i];
        }
    }
    return NULL;
}
