/* SPDX-License-Identifier: Apache-2.0 */
/*
 * dropin_internal.h: shared by the files of this folder. All texts live until dropin_free. After dropin_refuse the work
 * may go on with what it has: only the first mistake is printed, and the entrances of dropin.h return false.
 */
#ifndef HOLDFAST_DROPIN_INTERNAL_H
#define HOLDFAST_DROPIN_INTERNAL_H

#include "dropin/dropin.h"
#include "dropin/flags.h"
#include "text.h"

#define OWN_PREFIX "HOLDFAST_SET_" /* of variables that set a key of holdfast */
#define BLANKS     " \t\r\n"

struct texts {
    const char **items;
    size_t count, capacity;
};

/* The value of one flag of etcd, or of a variable with OWN_PREFIX. */
struct setting {
    const struct flag *flag; /* NULL for such a variable */
    bool given;
    bool is_unused;      /* it belongs to TLS on a port that has none */
    const char *source;  /* as the operator wrote it: "--name", "ETCD_NAME", "name (etcd.yml:3)" */
    const char *value;   /* or etcd's default, or ""; a boolean is "true" or "" */
    const char *outcome; /* for the report; NULL: it has set no key */
    const char *warning; /* how it differs from etcd, or NULL */
};

/* The value of one key of holdfast. */
struct choice {
    const char *value;    /* in the syntax of libconfig; NULL: the key keeps its default */
    struct setting *from; /* NULL: etcd always behaves so */
};

enum port { CLIENT_PORT, PEER_PORT, METRICS_PORT, PORTS };

/* What the URLs of clients, peers or metrics say. */
struct port_facts {
    bool tls;           /* a listener has TLS */
    bool makes_keys;    /* its certificate comes from automatic TLS */
    uint16_t free_port; /* stands for port 0 in its first listener that has that; 0: none has */
    struct texts hosts; /* of the listeners, and of this member's advertised URL */
};

struct dropin {
    const char *program;
    bool failed;
    struct texts owned;
    struct setting *settings;         /* indexed as flag_table */
    struct setting *own;              /* indexed as config_keys */
    struct choice *choices;           /* indexed as config_keys; the key members.name stands for the whole list */
    struct texts unknown, overridden; /* sources that etcd ignores, too */
    const char *node;                 /* this member's name in holdfast */
    struct texts other_peers;         /* addresses of the other listed members */
    const char *first_name;           /* of the listed members; only this one converts etcd's data */
    bool is_first;                    /* it is this member */
    bool peer_is_local;               /* no other machine can reach this member */
    bool accepts_both;                /* all client addresses with TLS also accept plain text */
    struct port_facts ports[PORTS];
};

/* ---- dropin.c: texts and mistakes ----------------------------------------------------------------------- */

char *dropin_format(struct dropin *d, const char *format, ...) PRINTF_LIKE(2, 3);
void texts_add(struct texts *list, const char *text);
bool texts_have(const struct texts *list, const char *text);
const char *texts_join(struct dropin *d, const struct texts *list, const char *between);
/* Takes the next part of a list from *rest, without the blanks around it. Skips empty parts. NULL at the end. */
char *dropin_next(struct dropin *d, const char **rest, const char *separators);
char *dropin_lower(struct dropin *d, const char *text);
/* Writes control characters and broken UTF-8 as \xNN, and a backslash before each character of `special`. */
const char *dropin_escape(struct dropin *d, const char *text, const char *special);
/* A relative path begins at the working directory. */
const char *dropin_absolute(struct dropin *d, const char *path);
/* The whole text of a small file. NULL: it is refused. */
const char *dropin_read_file(struct dropin *d, const char *path);
/* Prints "PROGRAM: SUBJECT: TEXT" to standard error, escaped. */
void dropin_say(struct dropin *d, const char *subject, const char *text);
void dropin_refuse(struct dropin *d, const char *source, const char *format, ...) PRINTF_LIKE(3, 4);

/* ---- settings*.c ---------------------------------------------------------------------------------------- */

/* The flag must be in the table. */
struct setting *settings_get(struct dropin *d, const char *name);
/* An empty value brings back the default. */
void settings_put(struct dropin *d, const struct flag *flag, const char *source, const char *value);
void settings_reset(struct dropin *d);
bool setting_is_default(const struct setting *s);
/* Reads an unsigned integer as Go's flags do: 16, 0x10, 0o20, 020, 0b10000 or 1_6. False: the text is none. */
bool settings_integer(const char *text, uint64_t *out);
/* Adds NAME=VALUE for each variable of the file. Refuses a file that keeps etcd's settings in any other form. */
void settings_read_variables(struct dropin *d, const char *path, struct texts *out);
void settings_read_yaml(struct dropin *d, const char *path);

/* ---- translate*.c --------------------------------------------------------------------------------------- */

/* Sets the keys of addresses and members, and d->ports, which translate_tls needs. */
void translate_addresses(struct dropin *d);
/* Makes an empty node join the other listed members, and never create a cluster. */
void translate_join(struct dropin *d);
/* Whether the node needs the group client_tls: for clients, or only for metrics. */
bool translate_has_client_tls(const struct dropin *d);
void translate_tls(struct dropin *d);
void translate_security(struct dropin *d);
/* These return 0 if they refuse the text. */
uint64_t translate_number(struct dropin *d, const struct setting *s);
uint64_t translate_duration_ms(struct dropin *d, const struct setting *s, const char *text);

/* ---- free_port.c ---------------------------------------------------------------------------------------- */

/* A port that the kernel gives to no other program while this process lives, also after an exec. 0: `s` is refused. */
uint16_t free_port_reserve(struct dropin *d, const struct setting *s);

/* ---- directory.c, auto_tls.c and new_cluster.c: the data directory -------------------------------------- */

const char *directory_path(struct dropin *d, const char *name);
/* Writes and syncs the file, unless it has this text already. */
void directory_write(struct dropin *d, const char *path, const char *text);
/* The file "cert.pem" or "key.pem" of automatic TLS, at the place where etcd has it. */
const char *auto_tls_path(struct dropin *d, enum port port, const char *name);
/* How long a new certificate of automatic TLS is valid. Refuses a wrong --self-signed-cert-validity. */
uint32_t auto_tls_days(struct dropin *d);
/* The next two functions need the lock of the data directory. */
/* Makes the certificates of automatic TLS that are missing, unusable or nearly expired. */
void auto_tls_make(struct dropin *d);
/* Carries out --force-new-cluster, for the node of this configuration file. */
void new_cluster_force(struct dropin *d, const char *config_path);

/* ---- output.c ------------------------------------------------------------------------------------------- */

/* The place of "group.key" in config_keys. The key must exist. */
size_t output_find(const char *key);
/* A text in the syntax of libconfig. */
const char *output_quote(struct dropin *d, const char *text);
/* These choose the value of a key; see struct choice. A later call replaces the value. */
void output_set(struct dropin *d, const char *key, struct setting *from, const char *value);
void output_text(struct dropin *d, const char *key, struct setting *from, const char *text);
void output_number(struct dropin *d, const char *key, struct setting *from, uint64_t number);
/* The text of the configuration. Refuses the setting behind a key that holdfastd would refuse. */
const char *output_config(struct dropin *d);

#endif
