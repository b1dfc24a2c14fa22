/* SPDX-License-Identifier: Apache-2.0 */
/*
 * rpc_members.c: see rpc_members.h.
 */
#include "rpc_members.h"

#include "config.h"
#include "proto.h"
#include "rpc_answer.h"

#include <stdio.h>
#include <string.h>

static const char *scheme_of(bool tls)
{
    return tls ? "https://" : "http://";
}

/* ---- requests ------------------------------------------------------------------------------------------- */

/* Read "http://host:port" or "https://host:port", with or without a slash at the end. */
static bool url_take(struct view url, char out[MEMBER_ADDRESS_MAX + 1])
{
    const char *scheme = scheme_of(url.size > 4 && url.data[4] == 's');
    size_t skip = strlen(scheme);
    char host[MEMBER_ADDRESS_MAX + 1];
    uint16_t port;
    if (url.size <= skip || memcmp(url.data, scheme, skip) != 0) {
        return false;
    }
    size_t size = url.size - skip;
    const uint8_t *text = url.data + skip;
    size -= text[size - 1] == '/' ? 1 : 0;
    if (size == 0 || size > MEMBER_ADDRESS_MAX || memchr(text, 0, size) != NULL) {
        return false;
    }
    memcpy(out, text, size);
    out[size] = '\0';
    return address_split(out, host, sizeof(host), &port) == OK;
}

/* The field numbers of one of the four requests. */
struct member_fields {
    enum member_action action;
    uint32_t id, urls, learner; /* 0: the request has no such field */
};

static enum err decode(struct view in, const struct member_fields *fields, struct member_request *out)
{
    struct member_request request = {.action = fields->action};
    size_t url_count = 0;
    bool url_good = true;
    struct proto_reader r = proto_reader_of(in);
    while (proto_next(&r)) {
        if (r.field == fields->id) {
            request.id = proto_number(&r);
        } else if (r.field == fields->learner) {
            request.learner = proto_number(&r) != 0;
        } else if (r.field == fields->urls) {
            url_count++;
            url_good = url_take(proto_bytes(&r), request.peer) && url_good;
        }
    }
    if (r.failed) {
        return ERR_MALFORMED;
    }
    if (fields->urls != 0 && (url_count != 1 || !url_good)) {
        return ERR_MEMBER_URLS;
    }
    *out = request;
    return OK;
}

enum err rpc_member_add_decode(struct view in, struct member_request *out)
{
    static const struct member_fields fields = {.action = MEMBER_ADD, .urls = 1, .learner = 2};
    return decode(in, &fields, out);
}

enum err rpc_member_remove_decode(struct view in, struct member_request *out)
{
    static const struct member_fields fields = {.action = MEMBER_REMOVE, .id = 1};
    return decode(in, &fields, out);
}

enum err rpc_member_update_decode(struct view in, struct member_request *out)
{
    static const struct member_fields fields = {.action = MEMBER_UPDATE, .id = 1, .urls = 2};
    return decode(in, &fields, out);
}

enum err rpc_member_promote_decode(struct view in, struct member_request *out)
{
    static const struct member_fields fields = {.action = MEMBER_PROMOTE, .id = 1};
    return decode(in, &fields, out);
}

enum err rpc_member_list_decode(struct view in, bool *linearizable)
{
    enum { MEMBER_LIST_LINEARIZABLE = 1 };
    bool found = false;
    struct proto_reader r = proto_reader_of(in);
    while (proto_next(&r)) {
        if (r.field == MEMBER_LIST_LINEARIZABLE) {
            found = proto_number(&r) != 0;
        }
    }
    if (r.failed) {
        return ERR_MALFORMED;
    }
    *linearizable = found;
    return OK;
}

/* ---- responses ------------------------------------------------------------------------------------------- */

enum {
    LIST_MAX = MEMBERS_MAX + DECLARED_MAX,
    URL_SIZE = MEMBER_ADDRESS_MAX + sizeof "https://",
};

/* protobuf-c has char * fields, but only reads them. */
struct member_texts {
    char name[MEMBER_NAME_MAX + 1];
    char peer[URL_SIZE], client[URL_SIZE];
    char *peers[1], *clients[1];
};

struct member_list {
    unsigned schemes;
    size_t count;
    struct member_texts texts[LIST_MAX];
    Etcdserverpb__Member members[LIST_MAX];
    Etcdserverpb__Member *sorted[LIST_MAX];
};

static void list_add(struct member_list *list, uint64_t id, const char *name, const char *peer, const char *client,
                     bool learner)
{
    size_t i = list->count++;
    struct member_texts *texts = &list->texts[i];
    Etcdserverpb__Member *m = &list->members[i];
    (void)snprintf(texts->name, sizeof texts->name, "%s", name);
    (void)snprintf(texts->peer, URL_SIZE, "%s%s", scheme_of(list->schemes & URLS_PEER_TLS), peer);
    (void)snprintf(texts->client, URL_SIZE, "%s%s", scheme_of(list->schemes & URLS_CLIENT_TLS), client);
    texts->peers[0] = texts->peer;
    texts->clients[0] = texts->client;
    etcdserverpb__member__init(m);
    m->id = id;
    m->name = texts->name;
    if (peer[0] != '\0') {
        m->n_peerurls = 1;
        m->peerurls = texts->peers;
    }
    if (client[0] != '\0') {
        m->n_clienturls = 1;
        m->clienturls = texts->clients;
    }
    m->islearner = learner;
    size_t place = i; /* sort by id; there are only a few members */
    while (place > 0 && list->sorted[place - 1]->id > id) {
        list->sorted[place] = list->sorted[place - 1];
        place--;
    }
    list->sorted[place] = m;
}

static struct member_list *list_of(const struct configuration *c, unsigned schemes)
{
    struct member_list *list = mem_alloc(sizeof(*list));
    list->count = 0;
    list->schemes = schemes;
    ASSERT(c->count <= MEMBERS_MAX);
    for (size_t i = 0; i < c->count; i++) {
        const struct member *m = &c->members[i];
        list_add(list, m->id, m->name, m->peer, m->client, !m->voter_incoming && !m->voter_outgoing);
    }
    for (size_t i = 0; i < c->declared_count; i++) {
        const struct declared_member *d = &c->declared[i];
        list_add(list, d->id, "", d->peer, "", d->learner);
    }
    return list;
}

uint8_t *rpc_member_list_encode(const struct response_header *header, const struct configuration *configuration,
                                unsigned schemes, size_t prefix_size, size_t *size)
{
    struct member_list *list = list_of(configuration, schemes);
    Etcdserverpb__ResponseHeader head = rpc_header(header);
    Etcdserverpb__MemberListResponse response = ETCDSERVERPB__MEMBER_LIST_RESPONSE__INIT;
    response.header = &head;
    response.n_members = list->count;
    response.members = list->sorted;
    uint8_t *out = rpc_pack(&response.base, prefix_size, size);
    mem_free(list);
    return out;
}

uint8_t *rpc_member_add_encode(const struct response_header *header, const struct configuration *configuration,
                               const struct member_request *added, unsigned schemes, size_t prefix_size, size_t *size)
{
    struct member_list *list = list_of(configuration, schemes);
    char url[URL_SIZE];
    char *urls[1] = {url};
    (void)snprintf(url, sizeof url, "%s%s", scheme_of(schemes & URLS_PEER_TLS), added->peer);
    Etcdserverpb__Member member;
    etcdserverpb__member__init(&member);
    member.id = added->id;
    member.n_peerurls = 1;
    member.peerurls = urls;
    member.islearner = added->learner;
    Etcdserverpb__ResponseHeader head = rpc_header(header);
    Etcdserverpb__MemberAddResponse response = ETCDSERVERPB__MEMBER_ADD_RESPONSE__INIT;
    response.header = &head;
    response.member = &member;
    response.n_members = list->count;
    response.members = list->sorted;
    uint8_t *out = rpc_pack(&response.base, prefix_size, size);
    mem_free(list);
    return out;
}
