/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_shared.c: the keys that should have the same value on all nodes. Otherwise the behaviour of the cluster
 * depends on the node that leads, or on the node that a client asks. Sizes of caches and pools belong to the machine,
 * and are not among them. Nor are auth.metrics and auth.status, whose defaults differ from those of 0.5, so that every
 * rolling upgrade would raise a warning.
 */
#include "config_internal.h"

#include <stdio.h>

#define FIELD(name) offsetof(struct config, name)

/* Every user may read these values. So no path, address or name belongs here. */
static const size_t shared[] = {
    FIELD(finish_upgrade_after_s),
    FIELD(admit),
    FIELD(client_tls.mode_word),
    FIELD(client_tls.client_certificates_word),
    FIELD(client_tls.name_is_user),
    FIELD(peer_tls.mode_word),
    FIELD(peer_tls.verify),
    FIELD(raft.election_timeout_ms),
    FIELD(raft.heartbeat_ms),
    FIELD(raft.leader_lease),
    FIELD(kv.split_bytes),
    FIELD(compaction.keep_s),
    FIELD(compaction.keep_revisions),
    FIELD(request_bytes_max),
    FIELD(client_txn_ops_max),
    FIELD(auth.required),
    FIELD(auth.token),
    FIELD(auth.token_ttl_s),
};

/* The word that is in force for a key that may be empty in the file. NULL: the key is not of that kind. */
static const char *word_in_force(const struct config *c, size_t offset)
{
    static const char *const modes[] = {[TLS_OFF] = "off", [TLS_ACCEPT] = "accept", [TLS_REQUIRE] = "require"};
    switch (offset) {
    case FIELD(admit):
        return c->admit_declared ? "declared" : "any";
    case FIELD(client_tls.mode_word):
        return modes[c->client_tls.mode];
    case FIELD(client_tls.client_certificates_word):
        return modes[c->client_tls.client_certificates];
    case FIELD(peer_tls.mode_word):
        return modes[c->peer_tls.mode];
    case FIELD(auth.token):
        return c->auth.token[0] != '\0' ? c->auth.token : "simple";
    default:
        return NULL;
    }
}

size_t config_shared(const struct config *c, struct config_setting out[CONFIG_SHARED_MAX])
{
    _Static_assert(ARRAY_COUNT(shared) <= CONFIG_SHARED_MAX, "each key has a place");
    for (size_t i = 0; i < ARRAY_COUNT(shared); i++) {
        const struct config_key *key = config_key_at(shared[i]);
        const char *word = word_in_force(c, key->offset);
        struct buffer value = {0};
        config_print_value(key, c, &value);
        buffer_u8(&value, 0);
        (void)config_key_name(key, out[i].key, sizeof(out[i].key));
        (void)snprintf(out[i].value, sizeof(out[i].value), "%s", word != NULL ? word : (const char *)value.data);
        buffer_free(&value);
    }
    return ARRAY_COUNT(shared);
}
