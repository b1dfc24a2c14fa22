/* SPDX-License-Identifier: Apache-2.0 */
/*
 * fuzz_import.c: any bytes as a file for `holdfastctl import`, and as keys for `holdfastctl export`. The pairs that are
 * read must come back the same from JSON Lines. Each key must come back from its path, which must stay in the tree.
 * libFuzzer: the first byte chooses how the input is used.
 */
#include "cli/files/pair_json.h"
#include "cli/files/tree_layout.h"

#include <stdlib.h>
#include <string.h>

#define INPUT_BYTES_MAX (TREE_PATH_MAX + 56) /* longer inputs are slow, and reach no other code */
#define KEYS_MAX        4

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_lines(const struct pair_list *list)
{
    struct pair_list again = {0};
    struct problem problem;
    char *text = NULL;
    size_t size = 0;
    FILE *lines = open_memstream(&text, &size);
    ASSERT(lines != NULL);
    struct pair_json_writer writer = {.out = lines};
    for (size_t i = 0; i < list->count; i++) {
        pair_json_write(&writer, bytes_view(&list->pairs[i].key), list->pairs[i].value);
    }
    pair_json_finish(&writer);
    (void)fclose(lines);
    enum err error = pair_json_read(&again, "again", view_of(text, size), view_of_text(""), &problem);
    ASSERT(error == OK);
    ASSERT(again.truncated.file == NULL);
    ASSERT(again.count == list->count);
    for (size_t i = 0; i < list->count; i++) {
        ASSERT(view_equal(bytes_view(&again.pairs[i].key), bytes_view(&list->pairs[i].key)));
        ASSERT(view_equal(again.pairs[i].value, list->pairs[i].value));
        ASSERT(again.pairs[i].origin.line == i + 1);
    }
    pair_list_free(&again);
    free(text);
}

static void check_path(const char *path, struct view key)
{
    struct buffer back = {0};
    ASSERT(strlen(path) <= TREE_PATH_MAX);
    ASSERT(strchr("./", path[0]) == NULL);
    ASSERT(strstr(path, "/.") == NULL);
    ASSERT(strstr(path, "//") == NULL);
    ASSERT(strchr(path, '\\') == NULL);
    bool is_key = tree_layout_key_of(path, &back);
    ASSERT(is_key);
    ASSERT(view_equal(view_of(back.data, back.size), key));
    buffer_free(&back);
}

static void use_as_json(struct view text)
{
    struct pair_list list = {0};
    struct problem problem;
    if (pair_json_read(&list, "file", text, view_of_text(""), &problem) == OK) {
        check_lines(&list);
        enum err error =
            pair_json_check_start(list.prefix, "file", view_of(text.data, text.size / 2), view_of_text(""), &problem);
        ASSERT(error == OK);
    } else {
        ASSERT(strncmp(problem.text, "file:", 5) == 0);
    }
    pair_list_free(&list);
}

/* Commas separate the keys. */
static void use_as_keys(struct view text)
{
    struct pair_list list = {0};
    struct problem problem;
    for (size_t start = 0, end = 0; end <= text.size && list.count < KEYS_MAX; end++) {
        if (end > start && (end == text.size || text.data[end] == ',')) {
            struct view key = view_of(text.data + start, end - start);
            enum err error = pair_list_add(&list, key, key, (struct pair_origin){0}, &problem);
            ASSERT(error == OK);
            start = end + 1;
        }
    }
    if (pair_list_sort(&list, &problem) == OK) {
        struct tree_layout layout;
        tree_layout_init(&layout, &list);
        for (size_t i = 0; i < list.count; i++) {
            if (layout.paths[i] != NULL) {
                check_path(layout.paths[i], bytes_view(&list.pairs[i].key));
            }
        }
        tree_layout_free(&layout);
    }
    pair_list_free(&list);
}

static void use_as_path(struct view text)
{
    struct buffer path = {0}, key = {0};
    buffer_append(&path, text.data, text.size);
    buffer_u8(&path, '\0');
    if (tree_layout_key_of((const char *)path.data, &key)) {
        ASSERT(key.size <= text.size);
    }
    buffer_free(&path);
    buffer_free(&key);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0 || size > INPUT_BYTES_MAX) {
        return 0;
    }
    if (data[0] == 'k') {
        use_as_keys(view_of(data + 1, size - 1));
    } else if (data[0] == 'p') {
        use_as_path(view_of(data + 1, size - 1));
    } else {
        use_as_json(view_of(data, size));
    }
    return 0;
}
