/* SPDX-License-Identifier: Apache-2.0 */
/*
 * config_internal.h: shared by the files that read the configuration: the table as an array, and the position of a
 * problem in the file. Other folders use config.h.
 */
#ifndef HOLDFAST_CONFIG_INTERNAL_H
#define HOLDFAST_CONFIG_INTERNAL_H

#include "config.h"
#include "partition.h"

enum config_type {
    CONFIG_NAME,    /* letters, digits, '.', '_' and '-' */
    CONFIG_PATH,    /* any text without control characters */
    CONFIG_ADDRESS, /* host:port */
    CONFIG_LISTEN,  /* addresses, separated by blanks or commas (config_listen.c) */
    CONFIG_WORDS,   /* words separated by blanks or commas; may be missing or empty */
    CONFIG_FLAG,    /* true or false */
    CONFIG_U32,
    CONFIG_U64,
    CONFIG_LEVEL,  /* a word for enum log_level */
    CONFIG_VOTERS, /* an odd number of voters, "auto", or "": not given */
    CONFIG_BOUND,  /* a key; may be missing or empty */
    CONFIG_HEX,    /* a key in hexadecimal digits; may be missing or empty */
    CONFIG_NODES,  /* a list of names; may be missing or empty */
};

/* When a new value of a key takes effect: at a restart of the node, also at a reload, at the start of the backup
 * service, or when it is applied to the cluster, which stores it. */
enum config_change { CONFIG_RESTART, CONFIG_RELOAD, CONFIG_SERVICE, CONFIG_CLUSTER };

struct config_key {
    const char *group;
    const char *key;
    enum config_change change;
    enum config_type type;
    size_t offset; /* of the field in struct config, or in the struct of an element of a list */
    size_t size;   /* of the field in bytes */
    const char *unit;
    uint64_t least, most, fallback;
    const char *text;
};

extern const struct config_key config_keys[];
extern const size_t config_key_count;

#define CONFIG_MEMBERS    "members"
#define CONFIG_PARTITIONS "partitions"

#define CONFIG_KEY_NAME_SIZE 64

/* "key" or "group.key", for messages. Returns `out`. */
const char *config_key_name(const struct config_key *key, char *out, size_t size);
/* The setting at this offset of struct config. */
const struct config_key *config_key_at(size_t offset);
/* For settings that are numbers. owner: the struct that has the field. */
uint64_t config_number_fetch(const struct config_key *key, const void *owner);
void config_number_store(const struct config_key *key, void *owner, uint64_t value);
/* Is this group of the table `members` or `partitions`? */
bool config_is_list(const char *group);
/* Appends the value as it would be in the file. For a key of a list, appends the whole list. */
void config_print_value(const struct config_key *key, const struct config *c, struct buffer *out);

/* An element of `partitions` as it is in the file. */
struct config_partition {
    unsigned line;
    char name[PARTITION_NAME_MAX + 1];
    char from[PARTITION_BOUND_MAX + 1];
    char to[PARTITION_BOUND_MAX + 1];
    char from_hex[2 * PARTITION_BOUND_MAX + 1];
    char to_hex[2 * PARTITION_BOUND_MAX + 1];
    uint32_t replicas, voters;                            /* 0, or CONFIG_VOTERS_LISTED: not given */
    char nodes[PARTITION_NODES_MAX][MEMBER_NAME_MAX + 1]; /* the first empty one ends the list */
};

/* Receives a problem as "FILE:LINE: what is wrong; what is expected". */
struct config_problem {
    const char *path;
    struct problem *problem;
};

/* Writes the problem and returns ERR_CONFIG. line 0 (the whole file) is shown as 1. */
MUST_USE enum err config_refuse(const struct config_problem *at, unsigned line, const char *format, ...)
    PRINTF_LIKE(3, 4);

/* The word for a log level; NULL if there is no such level. */
const char *config_level_word(uint64_t level);

/*
 * Changes a file's text so that libconfig 1.5 reads it correctly. That version silently wraps integers beyond 32 bits
 * unless they end in L, and ends the process when an @include names a directory.
 *
 * text         borrowed; the file's bytes
 * hides_texts  write a number in place of each text, to check only the syntax
 * out          the same lines with an L after each integer; terminated by a zero
 *
 * ERR_CONFIG: an integer beyond 64 bits, an @include, a zero byte, an unterminated text or comment.
 */
MUST_USE enum err config_text_prepare(struct view text, bool hides_texts, struct buffer *out,
                                      const struct config_problem *at);

/* Lines for messages about relations between keys. */
struct config_lines {
    unsigned members;
    unsigned member[MEMBERS_MAX];
    const unsigned *keys; /* indexed as config_keys; 0: not given */
};

/* The line of a key in the file; 0: not given. */
unsigned config_line_of(const struct config_lines *lines, const char *group, const char *key);

/* Checks relations between keys. Each key must be valid by itself. Sets the fields that depend on others
 * (request_timeout_ms, and node_index if the file has `node`). */
MUST_USE enum err config_check(struct config *c, const struct config_lines *lines, const struct config_problem *at);
/* The part of config_check that compares sizes. */
MUST_USE enum err config_check_sizes(const struct config *c, const struct config_lines *lines,
                                     const struct config_problem *at);
/* The part of config_check for client_tls and peer_tls. It sets their parsed modes. */
MUST_USE enum err config_check_tls(struct config *c, const struct config_lines *lines, const struct config_problem *at);
#define CONFIG_ADDRESS_FORM "host:port or [IPv6]:port with a port of 1 to 65535"
/* Adds the port to an address that has none, unless `port` is 0. False: the text is no address, and is unchanged. */
bool address_complete(char address[MEMBER_ADDRESS_MAX + 1], uint16_t port);
/* Checks the value of a CONFIG_LISTEN key, and writes it to the key's zeroed field, with all ports and without
 * blanks. */
MUST_USE enum err config_listen_read(const struct config_key *key, const char *text, char *out, unsigned line,
                                     const struct config_problem *at);
/* Checks that the listen addresses differ, when config_node_complete has set them. */
MUST_USE enum err config_check_listen(const struct config *c, const struct config_lines *lines,
                                      const struct config_problem *at);

/* Fills in what an element of `members` leaves out: its host is its name and the reverse, and the ports are the usual
 * ones. */
MUST_USE enum err config_member_complete(struct config_member *member, unsigned line, const struct config_problem *at);
/*
 * Fills in this node's own keys, as far as the file leaves them out: node and node_index, its entry in `members`,
 * data_dir, listen_client and listen_peer. Call it after config_check. The errors are those of config_load.
 */
MUST_USE enum err config_node_complete(struct config *c, const struct config_lines *lines,
                                       const struct config_problem *at);

/*
 * Makes the map of partitions from the elements of the file, in any order, and sets c->partitions. The members of *c
 * must be checked.
 */
MUST_USE enum err config_partitions_make(struct config *c, const struct config_partition *listed, size_t count,
                                         const struct config_problem *at);

/* Sets c->memory.given. */
void config_memory_note_given(struct config *c, const struct config_lines *lines);

#endif
