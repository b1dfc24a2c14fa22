/* SPDX-License-Identifier: Apache-2.0 */
/* inventory.c: see inventory.h. */
#include "inventory.h"

#include "base/go_quote.h"
#include "cli/connection/failure.h"
#include "net/grpc.h"

#include <stdlib.h>
#include <string.h>

static void add(struct inventory *out, const char *name, const char *detail)
{
    ARRAY_RESERVE(out->items, out->capacity, out->count + 1);
    out->items[out->count++] = (struct inventory_item){mem_strdup(name), mem_strdup(detail)};
}

/* The detail is: word "first", or: word "first" to "end". */
static void add_quoted(struct inventory *out, const char *name, const char *word, struct view first, struct view end)
{
    struct buffer detail = {0};
    buffer_append(&detail, word, strlen(word));
    buffer_u8(&detail, ' ');
    go_quote(first, &detail);
    if (end.size > 0) {
        buffer_append(&detail, " to ", strlen(" to "));
        go_quote(end, &detail);
    }
    buffer_u8(&detail, 0);
    add(out, name, (const char *)detail.data);
    buffer_free(&detail);
}

bool inventory_of_leases(struct side *side, struct inventory *out)
{
    Etcdserverpb__LeaseLeasesResponse *list = NULL;
    bool good = cli_call(&side->session, METHOD_LEASE_LEASES, NULL, CLI_READ, &list) == CLI_OK;
    for (size_t i = 0; good && i < list->n_leases; i++) {
        Etcdserverpb__LeaseTimeToLiveRequest request;
        Etcdserverpb__LeaseTimeToLiveResponse *lease = NULL;
        etcdserverpb__lease_time_to_live_request__init(&request);
        request.id = list->leases[i]->id;
        good = cli_call(&side->session, METHOD_LEASE_TIME_TO_LIVE, &request.base, CLI_READ, &lease) == CLI_OK;
        if (good && lease->grantedttl > 0) { /* else it has ended since it was listed */
            char name[32], detail[48];
            (void)snprintf(name, sizeof(name), "%016" PRIx64, (uint64_t)request.id);
            (void)snprintf(detail, sizeof(detail), "granted for %" PRId64 " s", lease->grantedttl);
            add(out, name, detail);
            out->name_count++;
        }
        cli_free(lease);
    }
    cli_free(list);
    return good;
}

bool inventory_of_users(struct side *side, struct inventory *out)
{
    Etcdserverpb__AuthUserListResponse *list = NULL;
    bool good = cli_call(&side->session, METHOD_AUTH_USER_LIST, NULL, CLI_READ, &list) == CLI_OK;
    for (size_t i = 0; good && i < list->n_users; i++) {
        Etcdserverpb__AuthUserGetRequest request;
        Etcdserverpb__AuthUserGetResponse *user = NULL;
        etcdserverpb__auth_user_get_request__init(&request);
        request.name = list->users[i];
        add(out, request.name, "");
        out->name_count++;
        good = cli_call(&side->session, METHOD_AUTH_USER_GET, &request.base, CLI_READ, &user) == CLI_OK;
        for (size_t k = 0; good && k < user->n_roles; k++) {
            add_quoted(out, request.name, "role", view_of_text(user->roles[k]), (struct view){0});
        }
        cli_free(user);
    }
    cli_free(list);
    return good;
}

static bool add_permissions(struct side *side, char *name, struct inventory *out)
{
    Etcdserverpb__AuthRoleGetRequest request;
    Etcdserverpb__AuthRoleGetResponse *role = NULL;
    etcdserverpb__auth_role_get_request__init(&request);
    request.role = name;
    bool good = cli_call(&side->session, METHOD_AUTH_ROLE_GET, &request.base, CLI_READ, &role) == CLI_OK;
    for (size_t i = 0; good && i < role->n_perm; i++) {
        const Authpb__Permission *p = role->perm[i];
        bool both = p->permtype == AUTHPB__PERMISSION__TYPE__READWRITE;
        if (both || p->permtype == AUTHPB__PERMISSION__TYPE__READ) {
            add_quoted(out, name, "read", cli_view(&p->key), cli_view(&p->range_end));
        }
        if (both || p->permtype == AUTHPB__PERMISSION__TYPE__WRITE) {
            add_quoted(out, name, "write", cli_view(&p->key), cli_view(&p->range_end));
        }
    }
    cli_free(role);
    return good;
}

bool inventory_of_roles(struct side *side, struct inventory *out)
{
    Etcdserverpb__AuthRoleListResponse *list = NULL;
    bool good = cli_call(&side->session, METHOD_AUTH_ROLE_LIST, NULL, CLI_READ, &list) == CLI_OK;
    for (size_t i = 0; good && i < list->n_roles; i++) {
        add(out, list->roles[i], "");
        out->name_count++;
        /* The permissions of root have no effect, and only etcd 3.4 shows the stored ones. */
        good = strcmp(list->roles[i], "root") == 0 || add_permissions(side, list->roles[i], out);
    }
    cli_free(list);
    return good;
}

bool inventory_of_authentication(struct side *side, struct inventory *out)
{
    const struct cli_answer *answer = &side->session.answer;
    Etcdserverpb__AuthStatusResponse *status = NULL;
    bool good = cli_call(&side->session, METHOD_AUTH_STATUS, NULL, CLI_READ_EXPECTING(""), &status) == CLI_OK;
    bool enabled = good && status->enabled;
    cli_free(status);
    if (answer->status == GRPC_UNIMPLEMENTED) { /* etcd 3.4 tells it by the way it refuses a log-in without a name */
        (void)cli_call(&side->session, METHOD_AUTHENTICATE, NULL, CLI_READ_EXPECTING(""), NULL);
        enabled = strstr(answer->message, "authentication failed") != NULL;
        good = enabled || strstr(answer->message, "authentication is not enabled") != NULL;
    }
    if (enabled) {
        add(out, "", "enabled");
    }
    if (!good && answer->status != GRPC_OK) {
        (void)cli_refused(cli_session_endpoint(&side->session), answer->status, answer->message);
    }
    return good;
}

int inventory_order(const void *a, const void *b)
{
    const struct inventory_item *x = a, *y = b;
    int order = strcmp(x->name, y->name);
    return order != 0 ? order : strcmp(x->detail, y->detail);
}

static void free_item(struct inventory_item *item)
{
    mem_free(item->name);
    mem_free(item->detail);
}

void inventory_sort(struct inventory *inventory)
{
    if (inventory->count == 0) {
        return;
    }
    struct inventory_item *items = inventory->items;
    size_t kept = 1;
    qsort(items, inventory->count, sizeof(items[0]), inventory_order);
    for (size_t i = 1; i < inventory->count; i++) {
        if (inventory_order(&items[kept - 1], &items[i]) == 0) {
            free_item(&items[i]);
        } else {
            items[kept++] = items[i];
        }
    }
    inventory->count = kept;
}

void inventory_free(struct inventory *inventory)
{
    for (size_t i = 0; i < inventory->count; i++) {
        free_item(&inventory->items[i]);
    }
    mem_free(inventory->items);
}
