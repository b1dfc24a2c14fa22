/* SPDX-License-Identifier: Apache-2.0 */
/* tree_mark.c: see tree_mark.h. */
#include "tree_mark.h"

#include "pair_json.h"
#include "tree_walk.h"

#include <fcntl.h>
#include <stdlib.h>
#include <sys/stat.h>

#define MARK_BYTES_MAX ((size_t)1 << 20)

static bool is_joined(struct view whole, struct view start, struct view rest)
{
    return whole.size == start.size + rest.size && view_shared(whole, start) == start.size &&
           view_equal(view_of(whole.data + start.size, rest.size), rest);
}

enum tree_mark tree_mark_compare(int folder, struct view below, struct view prefix)
{
    struct stat facts;
    if (fstatat(folder, TREE_MARK, &facts, AT_SYMLINK_NOFOLLOW) != 0) {
        return TREE_MARK_MISSING;
    }
    struct buffer text = {0};
    struct pair_list declared = {0};
    struct problem ignored;
    bool is_valid =
        tree_read_file(folder, TREE_MARK, MARK_BYTES_MAX, &text) &&
        pair_json_read(&declared, TREE_MARK, view_of(text.data, text.size), view_of_text(""), &ignored) == OK;
    enum tree_mark mark = is_valid && declared.span_count > 0 ? TREE_MARK_OTHER_PREFIX : TREE_MARK_NO_PREFIX;
    for (size_t i = 0; is_valid && i < declared.span_count; i++) {
        const struct pair_span *span = &declared.spans[i];
        if (span->is_prefix && is_joined(prefix, bytes_view(&span->first), below)) {
            mark = TREE_MARK_SAME_PREFIX;
        }
    }
    pair_list_free(&declared);
    buffer_free(&text);
    return mark;
}

void tree_mark_text(struct view prefix, struct buffer *out)
{
    char *text = NULL;
    size_t size = 0;
    FILE *line = open_memstream(&text, &size);
    ASSERT(line != NULL);
    pair_json_declare_complete(line, prefix);
    (void)fclose(line);
    buffer_append(out, text, size);
    free(text);
}
