/* SPDX-License-Identifier: Apache-2.0 */
/* tree_layout.c: see tree_layout.h. */
#include "tree_layout.h"

#include "text.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

/* ---- names --------------------------------------------------------------------------------------------------- */

/* Windows takes these names for devices, in any case and with any extension. */
static bool is_device(struct view name)
{
    static const char *const devices[] = {"con", "prn", "aux", "nul", "conin$", "conout$"};
    const char *text = (const char *)name.data;
    size_t size = 0;
    while (size < name.size && text[size] != '.') {
        size++;
    }
    while (size > 0 && text[size - 1] == ' ') {
        size--;
    }
    for (size_t i = 0; i < ARRAY_COUNT(devices); i++) {
        if (size == strlen(devices[i]) && strncasecmp(text, devices[i], size) == 0) {
            return true;
        }
    }
    return size == 4 && isdigit(name.data[3]) && (strncasecmp(text, "com", 3) == 0 || strncasecmp(text, "lpt", 3) == 0);
}

static bool needs_escape(struct view name, size_t at)
{
    uint8_t byte = name.data[at];
    bool is_last = at + 1 == name.size;
    if (byte < ' ' || byte > '~' || strchr("%\\:*?\"<>|", byte) != NULL) {
        return true;
    }
    if (at == 0 && (byte == '.' || is_device(name))) {
        return true;
    }
    if (is_last) {
        return byte == '.' || byte == ' ';
    }
    /* On Windows, "git~1" is another name of ".git". */
    return byte == '~' && isdigit(name.data[at + 1]);
}

static void append_name(struct buffer *path, struct view name)
{
    if (name.size == 0) {
        buffer_u8(path, '%');
    }
    for (size_t at = 0; at < name.size && path->size <= TREE_PATH_MAX; at++) {
        if (needs_escape(name, at)) {
            buffer_printf(path, "%%%02X", name.data[at]);
        } else {
            buffer_u8(path, name.data[at]);
        }
    }
}

bool tree_layout_key_of(const char *path, struct buffer *out)
{
    while (*path != '\0') {
        size_t marks = strspn(path, "%");
        if (marks == 0) {
            buffer_u8(out, (uint8_t)*path++);
        } else if (path[marks] == '/' || path[marks] == '\0') {
            path += marks;
        } else {
            int high = text_hex_digit((uint8_t)path[1]);
            int low = text_hex_digit((uint8_t)path[2]);
            if (high < 0 || low < 0) {
                return false;
            }
            buffer_u8(out, (uint8_t)(16 * high + low));
            path += 3;
        }
    }
    return true;
}

/* ---- the paths that are taken -------------------------------------------------------------------------------- */

static uint64_t hash_of_path(struct view path)
{
    uint8_t folded[TREE_PATH_MAX];
    ASSERT(path.size > 0);
    ASSERT(path.size <= TREE_PATH_MAX);
    for (size_t i = 0; i < path.size; i++) {
        folded[i] = (uint8_t)tolower(path.data[i]);
    }
    return checksum64(view_of(folded, path.size));
}

static uint64_t hash_of_entry(const struct hash_link *link)
{
    return hash_of_path(view_of_text(((const struct tree_entry *)link)->path));
}

static const struct tree_entry *find_in_any_case(const struct tree_layout *layout, struct view path)
{
    const struct hash_link *link = hash_table_chain(&layout->entries, hash_of_path(path));
    for (; link != NULL; link = link->next) {
        const struct tree_entry *entry = (const struct tree_entry *)link;
        if (strlen(entry->path) == path.size && strncasecmp(entry->path, (const char *)path.data, path.size) == 0) {
            return entry;
        }
    }
    return NULL;
}

const struct tree_entry *tree_layout_find(const struct tree_layout *layout, const char *path)
{
    if (strlen(path) > TREE_PATH_MAX) {
        return NULL;
    }
    const struct tree_entry *entry = find_in_any_case(layout, view_of_text(path));
    return entry != NULL && strcmp(entry->path, path) == 0 ? entry : NULL;
}

/*
 * Find or add the entry for a name, and append it to the path of its folder. NULL: the path would be too long.
 * name: as in struct tree_entry.
 */
static const struct tree_entry *claim(struct tree_layout *layout, struct buffer *path, struct view name, bool is_folder)
{
    append_name(path, view_of(name.data, is_folder ? name.size - 1 : name.size));
    for (; path->size <= TREE_PATH_MAX; buffer_u8(path, '%')) {
        const struct tree_entry *taken = find_in_any_case(layout, view_of(path->data, path->size));
        if (taken == NULL) {
            struct tree_entry *entry = mem_zalloc(sizeof(*entry) + path->size + 1);
            entry->name = name;
            entry->is_folder = is_folder;
            memcpy(entry->path, path->data, path->size);
            hash_table_add(&layout->entries, &entry->link, hash_of_entry);
            return entry;
        }
        if (view_equal(taken->name, name)) {
            ASSERT(is_folder); /* keys are distinct */
            return taken;
        }
    }
    return NULL;
}

/* Make `path` that of the key's folder, and *rest the key's last name. False: the path would be too long. */
static bool claim_folders(struct tree_layout *layout, struct view *rest, struct buffer *path)
{
    const uint8_t *slash = NULL;
    path->size = 0;
    while ((slash = memchr(rest->data, '/', rest->size)) != NULL) {
        size_t size = (size_t)(slash - rest->data) + 1;
        if (claim(layout, path, view_of(rest->data, size), true) == NULL) {
            return false;
        }
        buffer_u8(path, '/');
        *rest = view_of(rest->data + size, rest->size - size);
    }
    return true;
}

static struct view without_prefix(const struct pair_list *list, size_t index)
{
    const struct bytes *key = &list->pairs[index].key;
    ASSERT(key->size >= list->prefix.size);
    return view_of(key->data + list->prefix.size, key->size - list->prefix.size);
}

void tree_layout_init(struct tree_layout *layout, const struct pair_list *list)
{
    struct buffer path = {0};
    *layout = (struct tree_layout){.paths = mem_alloc(list->count * sizeof(*layout->paths))};
    for (size_t i = 0; i < list->count; i++) {
        struct view rest = without_prefix(list, i);
        (void)claim_folders(layout, &rest, &path);
    }
    for (size_t i = 0; i < list->count; i++) {
        struct view rest = without_prefix(list, i);
        const struct tree_entry *file = claim_folders(layout, &rest, &path) ? claim(layout, &path, rest, false) : NULL;
        layout->paths[i] = file != NULL ? file->path : NULL;
        layout->long_count += file == NULL;
    }
    buffer_free(&path);
}

void tree_layout_free(struct tree_layout *layout)
{
    hash_table_free(&layout->entries, mem_free);
    mem_free(layout->paths);
    layout->paths = NULL;
}
