/* SPDX-License-Identifier: Apache-2.0 */
/*
 * method.h: describes the remote procedure calls of method_table.h, and finds the method of a gRPC path.
 */
#ifndef HOLDFAST_API_METHOD_H
#define HOLDFAST_API_METHOD_H

#include "base.h"
#include "method_table.h"

#define METHOD_CONSTANT(name, ...) METHOD_##name,
enum method_kind { METHOD_TABLE(METHOD_CONSTANT) METHOD_COUNT };

/* The rights that a method requires while authentication is enabled. access_methods.c checks them. */
enum method_rule {
    RULE_CLUSTER, /* the role root, for a change of the cluster */
    RULE_LEADER,  /* as RULE_CLUSTER, but only the leader carries the change out */
    RULE_ROOT,    /* the role root */
    RULE_BACKUP,  /* the role root or holdfast-backup */
    RULE_USER,    /* any user */
    RULE_STATUS,  /* any user, or nothing if auth.status is false */
    RULE_ALARM,   /* as RULE_STATUS to list alarms, else the role root */
    RULE_KEY,     /* the right to write the key that the request names */
    RULE_STEPS,   /* only the rights for the reads and writes that the call makes */
    RULE_WATCH,   /* the right to read the keys of each watcher */
    RULE_RENEW,   /* the right to write the keys of each lease */
    RULE_OPEN,    /* nothing: clients call these methods before they log in */
};

struct method {
    enum method_kind kind;
    enum method_rule rule;
    bool client_streams;
    bool server_streams;
    size_t path_size;
    const char *path;      /* "/package.Service/Method" */
    const char *json_path; /* after "/v3/"; NULL: the JSON gateway does not have the method */
    const struct ProtobufCMessageDescriptor *request, *response;
};

const struct method *method_of_kind(enum method_kind kind);

static inline const char *method_path(enum method_kind kind)
{
    return method_of_kind(kind)->path;
}

/* The end of its path, as "Put". */
const char *method_name(const struct method *method);

/* NULL: unknown path. *known_service: the table has other methods of the path's service. */
const struct method *method_find(struct view path, bool *known_service);

#endif
