/* SPDX-License-Identifier: Apache-2.0 */
/* counter.c: see counter.h. */
#include "counter.h"

static struct view without_last(struct view text, char byte)
{
    return text.size > 0 && text.data[text.size - 1] == (uint8_t)byte ? view_of(text.data, text.size - 1) : text;
}

static bool parse(struct view line, int64_t *out)
{
    struct view text = without_last(without_last(line, '\n'), '\r');
    bool negative = text.size > 0 && text.data[0] == '-';
    struct view digits = negative ? view_of(text.data + 1, text.size - 1) : text;
    uint64_t magnitude = 0;
    if (!system_number(digits, &magnitude) || magnitude > (uint64_t)INT64_MAX + (negative ? 1 : 0)) {
        return false;
    }
    *out = (int64_t)(negative ? 0 - magnitude : magnitude);
    return true;
}

static void format(int64_t number, struct buffer *out)
{
    if (number < 0) {
        buffer_u8(out, '-');
    }
    system_number_text(out, number < 0 ? 0 - (uint64_t)number : (uint64_t)number);
}

struct sum {
    struct newest newest;
    int64_t number;
    enum err refusal;
};

static enum err sum_of(struct kv *kv, const struct put *p, struct sum *out)
{
    struct view stored = view_of_text("0");
    int64_t before = 0;
    int64_t addend = 0;
    enum err error = newest_of(kv, p->key, &out->newest);
    if (error == OK && is_alive(&out->newest.current)) {
        error = newest_value(kv, &out->newest, p->key, &stored);
    }
    if (error != OK) {
        return error;
    }
    if (!parse(stored, &before) || !parse(p->value, &addend)) {
        out->refusal = ERR_NOT_A_NUMBER;
    } else {
        out->refusal = __builtin_add_overflow(before, addend, &out->number) ? ERR_NUMBER_OVERFLOW : OK;
    }
    return OK;
}

enum err counter_check(struct kv *kv, const struct put *p, enum err *refusal)
{
    struct sum sum = {0};
    enum err error = sum_of(kv, p, &sum);
    *refusal = sum.refusal;
    return error;
}

enum err counter_add(struct write *w, const struct put *p, struct result *answer)
{
    struct sum sum = {0};
    struct buffer text = {0};
    enum err error = sum_of(w->kv, p, &sum);
    if (error != OK || sum.refusal != OK) {
        return error; /* the check has passed, so an earlier operation of the transaction has put the same key */
    }
    format(sum.number, &text);
    const struct kv_current *before = &sum.newest.current;
    bool alive = is_alive(before);
    const struct key_value after = {.value = view_of(text.data, text.size),
                                    .create_revision = alive ? before->create_revision : w->revision,
                                    .mod_revision = w->revision,
                                    .version = alive ? before->version + 1 : 1,
                                    .lease = alive && before->lease != 0 ? before->lease : p->lease};
    if (answer != NULL) {
        result_add(answer, &after, false);
    }
    const struct put plain = {.key = p->key, .value = after.value, .lease = after.lease};
    error = write_put(w, &plain, &sum.newest, NULL);
    buffer_free(&text);
    return error;
}
