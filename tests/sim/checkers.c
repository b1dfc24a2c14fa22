/* SPDX-License-Identifier: Apache-2.0 */
/* checkers.c: see checkers.h. */
#include "checkers.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* In the words of a failure: "n2 breaks rule 7 (a committed entry is never truncated): ..." */
static const char *const rule_texts[] = {
    [RULE_ELECTION_SAFETY] = "Election Safety: a term has at most one leader",
    [RULE_LOG_MATCHING] = "Log Matching: an entry's index and term determine its content and all entries before it",
    [RULE_LEADER_COMPLETENESS] = "Leader Completeness: a leader has every entry that was committed in an earlier term",
    [RULE_STATE_MACHINE_SAFETY] = "State Machine Safety: all nodes apply the same entries and have the same state",
    [RULE_PROMISE_ON_DISK] =
        "votes, terms and acknowledgements are sent only once they are on disk, one vote in a term",
    [RULE_APPLY_COMMITTED] = "an entry is applied only when a leader has committed it",
    [RULE_COMMITTED_STAYS] = "a committed entry is never truncated",
    [RULE_DURABLE_STAYS] = "what was durable is there at the next start, and only a damaged log is called damaged",
    [RULE_DAMAGED_IS_SILENT] = "a node with a damaged log neither votes nor campaigns",
    [RULE_APPLY_IN_ORDER] = "entries are applied in order, and kv.db holds the state that the log leads to",
    [RULE_NEVER_BACK] = "the term and the commit index of a running node never fall",
    [RULE_COMMIT_OWN_TERM] = "a leader moves its commit index only to an entry of its own term",
    [RULE_SNAPSHOT_COMMITTED] = "a snapshot replaces the log only up to a committed entry that was not applied yet",
    [RULE_MAJORITY_HAS_ENTRY] = "a committed entry is on the disks of a majority of the voters",
    [RULE_MAJORITY_VOTED] = "a majority of the voters elected the leader",
    [RULE_CONFIGURATION_FOLLOWS] =
        "one change of the members is under way at a time, and it goes through a joint configuration",
    [RULE_CONFIGURATION_NEWEST] = "the newest configuration in the log is in force",
    [RULE_ONE_CLUSTER] = "all disks belong to one cluster",
    [RULE_REMOVED_FOR_GOOD] = "the id of a removed member does not return",
    [RULE_LOST_ID_UNUSED] = "no node uses the id of a member whose disk was lost",
    [RULE_TABLE_BEHIND_LOG] = "kv.db is never ahead of raft.db",
    [RULE_BEST_SURVIVOR] = "a recovery keeps every committed entry that a survivor has",
};

void checks_fail(struct checks *c, size_t node, enum checks_rule rule, const char *format, ...)
{
    char text[CHECKS_TEXT_MAX];
    int used = snprintf(text, sizeof(text), "n%zu breaks rule %d (%s): ", node + 1, (int)rule, rule_texts[rule]);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text + used, sizeof(text) - (size_t)used, format, arguments);
    va_end(arguments);
    c->fail(c->context, text);
}

/* ---- logs as terms ---------------------------------------------------------------------------------- */

static uint64_t term_at(const struct checks_log *log, uint64_t index)
{
    return index == 0 || index > log->count ? 0 : log->terms[index - 1];
}

static void log_cut(struct checks_log *log, uint64_t truncate_from)
{
    if (truncate_from != 0 && truncate_from <= log->count) {
        log->count = (size_t)truncate_from - 1;
    }
}

static void log_add(struct checks_log *log, uint64_t term)
{
    ARRAY_RESERVE(log->terms, log->capacity, log->count + 1);
    log->terms[log->count++] = term;
}

static void log_copy(struct checks_log *to, const struct checks_log *from)
{
    ARRAY_RESERVE(to->terms, to->capacity, from->count + 1);
    if (from->count > 0) {
        memcpy(to->terms, from->terms, from->count * sizeof(to->terms[0]));
    }
    to->count = from->count;
}

/* A snapshot up to a committed entry replaces the log. Entries after it stay if they continue it. */
static void log_replace(const struct model *m, struct checks_log *log, uint64_t index)
{
    ASSERT(index <= m->count);
    if (term_at(log, index) != m->entries[index - 1].term) {
        log_cut(log, index);
    }
    while (log->count < index) {
        log_add(log, 0);
    }
    for (uint64_t i = 1; i <= index; i++) {
        log->terms[i - 1] = m->entries[i - 1].term;
    }
}

void checks_start(struct checks *c, size_t node_count, checks_fail_fn *failed, void *context)
{
    ASSERT(node_count <= CHECKS_NODES_MAX);
    *c = (struct checks){.node_count = node_count, .fail = failed, .context = context};
    model_start(&c->model);
}

static void persists_clear(struct checks_node *n)
{
    for (size_t i = 0; i < n->persist_count; i++) {
        mem_free(n->persists[n->persist_first + i].terms);
        mem_free(n->persists[n->persist_first + i].contents);
    }
    n->persist_first = 0;
    n->persist_count = 0;
}

void checks_free(struct checks *c)
{
    for (size_t i = 0; i < CHECKS_NODES_MAX; i++) {
        persists_clear(&c->nodes[i]);
        mem_free(c->nodes[i].persists);
        mem_free(c->nodes[i].told.terms);
        mem_free(c->nodes[i].durable.terms);
        mem_free(c->nodes[i].configs.indexes);
    }
    for (size_t i = 0; i < c->grave_count; i++) {
        mem_free(c->graves[i].durable.terms);
    }
    map_free(&c->removed);
    map_free(&c->leaders);
    map_free(&c->votes);
    map_free(&c->content);
    map_free(&c->hashes);
    model_free(&c->model);
}

/* ---- start and end of a node -------------------------------------------------------------------------- */

/* Carry out a write of the log actor on this copy of the log. */
static void log_take(const struct model *m, struct checks_log *log, const struct checks_persist *p)
{
    log_cut(log, p->truncate_from);
    if (p->reset_index != 0) {
        log_replace(m, log, p->reset_index);
    }
    for (size_t i = 0; i < p->count; i++) {
        log_add(log, p->terms[i]);
    }
}

/* The log that the disk must have: everything that was reported durable, and the later writes that the disk has
 * taken. The log's row in raft.db names the last of them, because a write and its row are one transaction. */
static void expected_log(const struct model *m, const struct checks_node *n, const struct log_recovered *found,
                         struct checks_log *out)
{
    log_copy(out, &n->durable);
    for (size_t k = 0; k < n->persist_count; k++) {
        const struct checks_persist *p = &n->persists[n->persist_first + k];
        if (p->sequence <= found->persist_sequence) {
            log_take(m, out, p);
        }
    }
}

static void recovered_log(const struct model *m, const struct checks_log *expected, const struct log_recovered *found,
                          bool went_back, struct checks_log *out)
{
    /* The disk does not have the terms of trimmed entries. A damaged log begins after the last entry in kv.db. */
    log_copy(out, expected);
    if ((found->damaged || went_back) && found->trimmed_index > 0 && found->trimmed_index <= m->count) {
        log_replace(m, out, found->trimmed_index);
    }
    log_cut(out, found->trimmed_index + 1);
    for (size_t i = 0; i < found->term_run_count; i++) {
        uint64_t last = i + 1 < found->term_run_count ? found->term_runs[i + 1].first_index - 1 : found->last_log_index;
        while (out->count < last) {
            log_add(out, found->term_runs[i].term);
        }
    }
}

/* RULE_DURABLE_STAYS */
static void check_recovered(struct checks *c, size_t node, const struct log_recovered *found,
                            const struct checks_log *expected, const struct checks_log *log)
{
    struct checks_node *n = &c->nodes[node];
    if (found->damaged) {
        if (!n->excused) {
            checks_fail(c, node, RULE_DURABLE_STAYS, "calls its log damaged, but the simulator did not damage it: %s",
                        found->damage_text);
        }
        return;
    }
    if (n->start_refused && n->excused && found->may_not_vote) {
        return; /* the start that was refused found the damage, and wrote that to the disk */
    }
    if (log->count < found->last_log_index) {
        checks_fail(c, node, RULE_DURABLE_STAYS, "the recovered terms end at entry %zu, the log ends at %" PRIu64,
                    log->count, found->last_log_index);
    }
    if (found->current_term < n->durable_term ||
        (found->current_term == n->durable_term && n->durable_vote != 0 && found->voted_for != n->durable_vote)) {
        checks_fail(c, node, RULE_DURABLE_STAYS,
                    "the disk had term %" PRIu64 " vote %" PRIx64 ", now it has term %" PRIu64 " vote %" PRIx64,
                    n->durable_term, n->durable_vote, found->current_term, found->voted_for);
    }
    if (found->persist_sequence < n->durable_sequence) {
        checks_fail(c, node, RULE_DURABLE_STAYS,
                    "the disk has write %" PRIu64 " of the log, but write %" PRIu64 " was reported durable",
                    found->persist_sequence, n->durable_sequence);
    }
    if (found->trimmed_index > expected->count || found->trimmed_index > c->model.count) {
        checks_fail(c, node, RULE_DURABLE_STAYS,
                    "its log begins after entry %" PRIu64 ", but it had only %zu entries, and %zu are committed",
                    found->trimmed_index, expected->count, c->model.count);
        return;
    }
    for (uint64_t i = 1; i <= found->trimmed_index; i++) {
        if (expected->terms[i - 1] != c->model.entries[i - 1].term) {
            checks_fail(c, node, RULE_DURABLE_STAYS,
                        "it trimmed entry %" PRIu64 " of term %" PRIu64 ", but another one is committed there", i,
                        expected->terms[i - 1]);
            return;
        }
    }
    for (uint64_t i = 1; i <= expected->count || i <= log->count; i++) {
        if (term_at(log, i) != term_at(expected, i)) {
            checks_fail(c, node, RULE_DURABLE_STAYS,
                        "entry %" PRIu64 " should be of term %" PRIu64 ", the disk has term %" PRIu64 " (0: no entry)",
                        i, term_at(expected, i), term_at(log, i));
            return;
        }
    }
}

/* RULE_APPLY_IN_ORDER */
static void check_kv_meta(struct checks *c, size_t node, const struct kv_meta *meta)
{
    const struct model *m = &c->model;
    if (meta->applied_index == 0) {
        if (meta->revision != 1) {
            checks_fail(c, node, RULE_APPLY_IN_ORDER, "an empty kv.db has revision %" PRId64, meta->revision);
        }
        return;
    }
    if (meta->applied_index > m->count) {
        checks_fail(c, node, RULE_APPLY_IN_ORDER, "kv.db has applied entry %" PRIu64 ", but only %zu are committed",
                    meta->applied_index, m->count);
        return;
    }
    const struct model_entry *e = &m->entries[meta->applied_index - 1];
    if ((meta->revision != e->revision && !m->opaque) || meta->applied_term != e->term) {
        checks_fail(c, node, RULE_APPLY_IN_ORDER,
                    "kv.db at index %" PRIu64 " has revision %" PRId64 " of term %" PRIu64 ", the log says %" PRId64
                    " of term %" PRIu64,
                    meta->applied_index, meta->revision, meta->applied_term, e->revision, e->term);
    }
}

void checks_node_started(struct checks *c, size_t node, const struct node_stores *stores)
{
    struct checks_node *n = &c->nodes[node];
    const struct log_recovered *found = &stores->recovered;
    if (n->is_exiled) {
        return;
    }
    if (n->member_id != 0 && n->member_id != stores->identity.member_id && n->durable_sequence > 0) {
        checks_fail(c, node, RULE_LOST_ID_UNUSED, "starts with another id than before");
    }
    n->member_id = stores->identity.member_id;
    for (size_t i = 0; i < c->grave_count; i++) {
        if (c->graves[i].member_id == n->member_id) {
            checks_fail(c, node, RULE_LOST_ID_UNUSED, "starts with id %016" PRIx64 ", whose disk was lost",
                        n->member_id);
        }
    }

    struct checks_log expected = {0};
    struct checks_log log = {0};
    expected_log(&c->model, n, found, &expected);
    recovered_log(&c->model, &expected, found, n->went_back, &log);
    if (!n->went_back) {
        check_recovered(c, node, found, &expected, &log);
    }
    check_kv_meta(c, node, &stores->meta);

    n->damaged_ever = n->damaged_ever || found->damaged;
    n->excused = n->excused && (found->damaged || found->may_not_vote);
    n->start_refused = false;
    n->went_back = false;
    log_copy(&n->durable, &log);
    log_copy(&n->told, &log);
    mem_free(expected.terms);
    mem_free(log.terms);
    n->durable_term = found->current_term;
    n->durable_vote = found->voted_for;
    n->durable_voting_suspended = found->may_not_vote;
    n->durable_sequence = found->persist_sequence;
    persists_clear(n);
    n->handed_index = found->applied_index;
    n->lacks_table = stores->meta.damaged;
    n->in_table = configuration_find(&stores->meta.configuration, n->member_id) >= 0;
    n->configs.count = 0;
    n->configs.base = found->applied_index;
    for (size_t i = 0; stores->tail != NULL && i < stores->tail->count; i++) {
        if (stores->tail->items[i].type == ENTRY_CONFIG) {
            checks_configs_add(&n->configs, stores->tail->items[i].index);
        }
    }
    n->seen_any = false;
    n->fresh_count = 0;
    n->asked_or_gave_vote = false;
    n->running = true;
}

void checks_node_begins(struct checks *c, size_t node, const struct entry *first)
{
    struct checks_node *n = &c->nodes[node];
    char why[MODEL_TEXT_MAX];
    bool is_new = false;
    if (n->is_exiled) {
        return;
    }
    if (!model_committed(&c->model, first, &is_new, why)) {
        checks_fail(c, node, RULE_STATE_MACHINE_SAFETY, "the group begins differently: %s", why);
        return;
    }
    if (is_new) {
        c->model.entries[0].commit_term = first->term;
        c->commit_greatest = 1;
        checks_members_committed(c, node, first);
    }
    if (n->durable.count == 0) {
        log_replace(&c->model, &n->durable, 1);
        n->durable_term = first->term;
    }
}

void checks_node_down(struct checks *c, size_t node)
{
    c->nodes[node].running = false;
}

void checks_wiped(struct checks *c, size_t node, uint64_t now_us)
{
    struct checks_node *n = &c->nodes[node];
    if (n->member_id != 0) {
        ASSERT(c->grave_count < CHECKS_GRAVES_MAX);
        struct checks_grave *g = &c->graves[c->grave_count++];
        *g = (struct checks_grave){.member_id = n->member_id, .at_us = now_us, .damaged_ever = n->damaged_ever};
        log_copy(&g->durable, &n->durable);
    }
    persists_clear(n);
    mem_free(n->persists);
    mem_free(n->told.terms);
    mem_free(n->durable.terms);
    mem_free(n->configs.indexes);
    *n = (struct checks_node){0};
}

static size_t committed_in(const struct model *m, const struct checks_log *log)
{
    size_t count = 0;
    while (count < m->count && term_at(log, count + 1) == m->entries[count].term) {
        count++;
    }
    return count;
}

void checks_forced(struct checks *c, size_t node)
{
    struct model *m = &c->model;
    size_t kept = committed_in(m, &c->nodes[node].told);
    for (size_t i = 0; i < c->node_count; i++) {
        const struct checks_node *other = &c->nodes[i];
        bool may_know = other->running && other->force.count > 0; /* a log without members is of no use */
        if (may_know && committed_in(m, &other->durable) > kept && other->seen.commit_index > kept) {
            checks_fail(c, node, RULE_BEST_SURVIVOR, "goes on after entry %zu, but n%zu has more", kept, i + 1);
        }
    }
    while (m->count > kept) {
        mem_free(m->entries[--m->count].answer);
    }
    c->commit_greatest = MIN(c->commit_greatest, kept);
    map_free(&c->hashes);
    map_free(&c->removed);
    c->hashes = c->removed = (struct map){0};
}

void checks_goes_back(struct checks *c, size_t node)
{
    c->nodes[node].went_back = true;
    c->nodes[node].damaged_ever = true;
}

void checks_forgets(struct checks *c, size_t node, uint64_t now_us)
{
    checks_wiped(c, node, now_us);
    checks_goes_back(c, node);
    checks_excuse(c, node);
}

void checks_excuse(struct checks *c, size_t node)
{
    c->nodes[node].excused = true;
}

bool checks_log_is_whole(const struct checks_node *n)
{
    return !n->excused && !n->durable_voting_suspended;
}

/* ---- messages ------------------------------------------------------------------------------------------ */

/* RULE_LOG_MATCHING, for entries on disks only. A node that bootstraps a cluster may crash before its first entry is
 * durable. No other node has heard of that entry, so the node may bootstrap again with another one. */
static void check_log_matching(struct checks *c, size_t node, uint64_t index, uint64_t term, uint64_t content)
{
    uint64_t *known = map_get(&c->content, index, term);
    if (known == NULL) {
        map_put(&c->content, index, term, content);
    } else if (*known != content) {
        checks_fail(c, node, RULE_LOG_MATCHING,
                    "entry %" PRIu64 " of term %" PRIu64 " has another content or predecessor on another node", index,
                    term);
    }
}

/* 0: cannot be read. */
static uint64_t cluster_of(const struct entry *e)
{
    struct configuration *c = mem_alloc(sizeof(*c));
    uint64_t id = configuration_decode(e->data, c) == OK ? c->cluster_id : 0;
    mem_free(c);
    return id;
}

static void on_persist(struct checks *c, size_t node, const struct raft_persist *persist)
{
    struct checks_node *n = &c->nodes[node];
    uint64_t reset = persist->reset_index;
    if (reset != 0) {
        if (reset > c->model.count || c->model.entries[reset - 1].term != persist->reset_term ||
            reset + n->lacks_table <= n->handed_index) {
            checks_fail(c, node, RULE_SNAPSHOT_COMMITTED,
                        "a snapshot replaces the log up to entry %" PRIu64 " of term %" PRIu64
                        "; it has handed out entry %" PRIu64 " for apply, and %zu are committed",
                        reset, persist->reset_term, n->handed_index, c->model.count);
            return;
        }
    }
    if (persist->truncate_from != 0) {
        for (uint64_t i = persist->truncate_from; i <= n->told.count && i <= c->model.count; i++) {
            if (n->told.terms[i - 1] == c->model.entries[i - 1].term) {
                checks_fail(c, node, RULE_COMMITTED_STAYS, "truncates committed entry %" PRIu64, i);
                break;
            }
        }
        log_cut(&n->told, persist->truncate_from);
        checks_configs_cut(&n->configs, persist->truncate_from);
    }
    if (reset != 0) {
        log_replace(&c->model, &n->told, reset);
        checks_configs_base(&n->configs, reset);
        checks_configs_cut(&n->configs, n->told.count + 1);
    }
    struct checks_persist p = {.sequence = persist->sequence,
                               .term = persist->current_term,
                               .vote = persist->voted_for,
                               .voting_suspended = persist->voting_suspended,
                               .truncate_from = persist->truncate_from,
                               .reset_index = reset};
    if (persist->entries != NULL) {
        p.first_index = persist->entries->first_index;
        p.count = persist->entries->count;
        p.terms = mem_alloc(p.count * sizeof(p.terms[0]));
        p.contents = mem_alloc(p.count * sizeof(p.contents[0]));
        if (p.first_index != n->told.count + 1) {
            checks_fail(c, node, RULE_APPLY_IN_ORDER, "writes entry %" PRIu64 " after entry %zu", p.first_index,
                        n->told.count);
        }
        for (size_t i = 0; i < p.count; i++) {
            const struct entry *e = &persist->entries->items[i];
            p.terms[i] = e->term;
            p.contents[i] = model_checksum(e) * 31 + term_at(&n->told, e->index - 1);
            log_add(&n->told, e->term);
            if (e->type == ENTRY_CONFIG) {
                checks_configs_add(&n->configs, e->index);
                p.cluster_id = cluster_of(e);
            }
        }
    }
    if (n->persist_count == 0) {
        n->persist_first = 0;
    }
    ASSERT(n->persist_count < CHECKS_PERSISTS_MAX);
    ARRAY_RESERVE(n->persists, n->persist_capacity, n->persist_first + n->persist_count + 1);
    n->persists[n->persist_first + n->persist_count++] = p;
}

static void on_durable(struct checks *c, size_t node, uint64_t sequence)
{
    struct checks_node *n = &c->nodes[node];
    while (n->persist_count > 0 && n->persists[n->persist_first].sequence <= sequence) {
        struct checks_persist *p = &n->persists[n->persist_first];
        log_take(&c->model, &n->durable, p);
        if (p->reset_index != 0) {
            n->handed_index = p->reset_index;
            n->lacks_table = false;
            c->snapshots_installed++;
            c->installed_by[node]++;
        }
        for (size_t i = 0; i < p->count; i++) {
            check_log_matching(c, node, p->first_index + i, p->terms[i], p->contents[i]);
        }
        if (p->cluster_id != 0) {
            checks_members_durable(c, node, p->cluster_id);
        }
        n->durable_term = p->term;
        n->durable_vote = p->vote;
        n->durable_voting_suspended = p->voting_suspended;
        n->durable_sequence = p->sequence;
        mem_free(p->terms);
        mem_free(p->contents);
        n->persist_first++;
        n->persist_count--;
    }
}

/*
 * RULE_LEADER_COMPLETENESS, for leaders that were elected before the simulator saw the commit.
 * An entry of term 2 may have been committed by the leader of term 5. The leaders of terms 3 and 4 need not have it.
 * The committing leader's term is at most this node's term, which is known after the batch.
 */
static void check_leaders_hold(struct checks *c, size_t node, uint64_t term)
{
    struct checks_node *from = &c->nodes[node];
    for (; from->fresh_count > 0; from->fresh_count--) {
        uint64_t index = from->fresh_last + 1 - from->fresh_count;
        uint64_t entry_term = c->model.entries[index - 1].term;
        c->model.entries[index - 1].commit_term = term;
        if (index > c->commit_greatest) {
            checks_fail(c, node, RULE_APPLY_COMMITTED, "applies entry %" PRIu64 ", which no leader has committed",
                        index);
        }
        for (size_t i = 0; i < c->node_count; i++) {
            const struct checks_node *n = &c->nodes[i];
            if (n->running && n->seen_any && n->seen.role == RAFT_LEADER && n->seen.current_term > term &&
                term_at(&n->told, index) != entry_term) {
                checks_fail(c, i, RULE_LEADER_COMPLETENESS,
                            "the leader of term %" PRIu64 " lacks committed entry %" PRIu64 " of term %" PRIu64,
                            n->seen.current_term, index, entry_term);
            }
        }
    }
}

static void on_apply(struct checks *c, size_t node, const struct entries *entries)
{
    struct checks_node *n = &c->nodes[node];
    for (size_t i = 0; i < entries->count; i++) {
        const struct entry *e = &entries->items[i];
        if (e->index != n->handed_index + 1) {
            checks_fail(c, node, RULE_APPLY_IN_ORDER, "applies entry %" PRIu64 " after entry %" PRIu64, e->index,
                        n->handed_index);
        }
        n->handed_index = e->index;
        char why[MODEL_TEXT_MAX];
        bool is_new = false;
        if (!model_committed(&c->model, e, &is_new, why)) {
            checks_fail(c, node, RULE_STATE_MACHINE_SAFETY, "%s", why);
            return;
        }
        if (is_new) {
            checks_members_committed(c, node, e);
            n->fresh_last = e->index;
            n->fresh_count++;
            if (c->committed != NULL) {
                c->committed(c->context, e);
            }
        }
    }
}

/* RULE_TABLE_BEHIND_LOG */
static void on_flush(struct checks *c, size_t node, uint64_t index)
{
    if (index > c->model.count || term_at(&c->nodes[node].durable, index) != c->model.entries[index - 1].term) {
        checks_fail(c, node, RULE_TABLE_BEHIND_LOG, "writes entry %" PRIu64 " to kv.db, which raft.db does not have",
                    index);
    }
}

/* RULE_PROMISE_ON_DISK */
static void on_peer_send(struct checks *c, size_t node, const struct raft_message *m)
{
    struct checks_node *n = &c->nodes[node];
    bool acknowledges = m->match_index != 0 || m->read_round != 0 || m->sent_us != 0 || m->vote_promise_us != 0;
    bool binds = m->type == RAFT_REQUEST_VOTE || m->type == RAFT_VOTE_REPLY || m->type == RAFT_APPEND_ENTRIES ||
                 (m->type == RAFT_APPEND_REPLY && acknowledges);
    if (binds && m->term > n->durable_term) {
        checks_fail(c, node, RULE_PROMISE_ON_DISK,
                    "sends term %" PRIu64 " (in a message of type %d), but its disk has term %" PRIu64, m->term,
                    (int)m->type, n->durable_term);
    }
    if ((m->type == RAFT_VOTE_REPLY && m->granted) || m->type == RAFT_REQUEST_VOTE) {
        uint64_t candidate = m->type == RAFT_REQUEST_VOTE ? n->member_id : m->to;
        n->asked_or_gave_vote = true;
        if (n->durable_term == m->term && n->durable_vote != candidate) {
            checks_fail(c, node, RULE_PROMISE_ON_DISK,
                        "votes for %" PRIx64 " in term %" PRIu64 ", but its disk has a vote for %" PRIx64, candidate,
                        m->term, n->durable_vote);
        }
        uint64_t *before = map_get(&c->votes, n->member_id, m->term);
        if (before == NULL) {
            map_put(&c->votes, n->member_id, m->term, candidate);
        } else if (*before != candidate) {
            checks_fail(c, node, RULE_PROMISE_ON_DISK, "votes twice in term %" PRIu64, m->term);
        }
    }
    if (m->type == RAFT_APPEND_REPLY && m->granted && m->match_index > n->durable.count) {
        checks_fail(c, node, RULE_PROMISE_ON_DISK,
                    "acknowledges entry %" PRIu64 ", but the log on its disk ends at entry %zu", m->match_index,
                    n->durable.count);
    }
}

void checks_sent(struct checks *c, size_t node, const struct msg *m)
{
    if (c->nodes[node].is_exiled) {
        return;
    }
    switch (m->kind) {
    case LOG_PERSIST:
        on_persist(c, node, &((const struct log_persist *)m)->persist);
        break;
    case RAFT_DURABLE:
        on_durable(c, node, ((const struct raft_durable *)m)->sequence);
        break;
    case APPLY_ENTRIES:
        on_apply(c, node, ((const struct apply_entries *)m)->entries);
        break;
    case FLUSH_BATCH:
        on_flush(c, node, ((const struct flush_batch *)m)->batch->applied_index);
        break;
    case PEER_SEND:
        on_peer_send(c, node, &((const struct peer_send *)m)->message);
        break;
    default: /* messages of five enums; the rules do not concern the others */
        break;
    }
}

/* ---- states ------------------------------------------------------------------------------------------------ */

static void check_new_leader(struct checks *c, size_t node, const struct raft_status *s)
{
    const struct checks_node *n = &c->nodes[node];
    uint64_t *leader = map_get(&c->leaders, s->current_term, 0);
    if (leader == NULL) {
        map_put(&c->leaders, s->current_term, 0, s->id);
    } else if (*leader != s->id) {
        checks_fail(c, node, RULE_ELECTION_SAFETY, "term %" PRIu64 " has two leaders", s->current_term);
    }
    checks_members_elected(c, node, s);
    const struct model *m = &c->model;
    for (size_t i = m->count; i > 0; i--) {
        if (m->entries[i - 1].commit_term != 0 && m->entries[i - 1].commit_term < s->current_term) {
            if (term_at(&n->told, i) != m->entries[i - 1].term) {
                checks_fail(c, node, RULE_LEADER_COMPLETENESS,
                            "the new leader of term %" PRIu64 " lacks committed entry %zu of term %" PRIu64,
                            s->current_term, i, m->entries[i - 1].term);
            }
            break;
        }
    }
}

void checks_raft_ran(struct checks *c, size_t node, const struct raft *core)
{
    struct checks_node *n = &c->nodes[node];
    struct raft_status s;
    if (n->is_exiled) {
        return;
    }
    raft_status(core, &s);
    checks_members_ran(c, node, core, &s);
    check_leaders_hold(c, node, s.current_term);
    if (n->seen_any) {
        if (s.current_term < n->seen.current_term) {
            checks_fail(c, node, RULE_NEVER_BACK, "its term falls from %" PRIu64 " to %" PRIu64, n->seen.current_term,
                        s.current_term);
        }
        if (s.commit_index < n->seen.commit_index) {
            checks_fail(c, node, RULE_NEVER_BACK, "its commit index falls from %" PRIu64 " to %" PRIu64,
                        n->seen.commit_index, s.commit_index);
        }
    }
    /* RULE_COMMIT_OWN_TERM. commit_term 0: the log actor does not have the entry yet, so it is of the current term. */
    bool led = n->seen_any && n->seen.role == RAFT_LEADER && n->seen.current_term == s.current_term;
    uint64_t commit_term = term_at(&n->told, s.commit_index);
    if (led && s.role == RAFT_LEADER && s.commit_index > n->seen.commit_index && commit_term != s.current_term &&
        commit_term != 0) {
        checks_fail(c, node, RULE_COMMIT_OWN_TERM,
                    "the leader of term %" PRIu64 " commits entry %" PRIu64 " of term %" PRIu64, s.current_term,
                    s.commit_index, commit_term);
    }
    if (s.role == RAFT_LEADER &&
        (!n->seen_any || n->seen.role != RAFT_LEADER || n->seen.current_term != s.current_term)) {
        check_new_leader(c, node, &s);
    }
    if (s.voting_suspended && n->asked_or_gave_vote) {
        checks_fail(c, node, RULE_DAMAGED_IS_SILENT, "votes or campaigns, although its log is damaged");
    }
    if (!s.voting_suspended && n->seen_any && n->seen.voting_suspended) {
        n->excused = false; /* its log has been repaired */
    }
    n->asked_or_gave_vote = false;
    n->seen = s;
    n->seen_any = true;
    if (s.current_term > c->greatest_term) {
        c->greatest_term = s.current_term;
    }
}

void checks_state(struct checks *c, size_t node, const struct kv *kv)
{
    uint64_t index = kv_applied_index(kv);
    if (index == 0 || index > c->model.count || c->model.opaque) {
        return;
    }
    const struct model_entry *e = &c->model.entries[index - 1];
    if (kv_revision(kv) != e->revision || kv_compact_revision(kv) != e->compact_revision ||
        kv_cluster_time_us(kv) != e->cluster_time_us || kv_lease_count(kv) != e->lease_count) {
        checks_fail(c, node, RULE_STATE_MACHINE_SAFETY,
                    "at index %" PRIu64 " it has revision %" PRId64 ", compacted %" PRId64 ", cluster time %" PRIu64
                    ", %" PRIu64 " leases; should be %" PRId64 ", %" PRId64 ", %" PRIu64 ", %zu",
                    index, kv_revision(kv), kv_compact_revision(kv), kv_cluster_time_us(kv), kv_lease_count(kv),
                    e->revision, e->compact_revision, e->cluster_time_us, e->lease_count);
    }
}

void checks_hash(struct checks *c, size_t node, uint64_t applied_index, uint64_t hash)
{
    uint64_t *known = map_get(&c->hashes, applied_index, 0);
    if (c->nodes[node].is_exiled) {
        return;
    }
    if (known == NULL) {
        map_put(&c->hashes, applied_index, 0, hash);
    } else if (*known != hash) {
        checks_fail(c, node, RULE_STATE_MACHINE_SAFETY, "the state at index %" PRIu64 " differs from another node's",
                    applied_index);
    }
}
