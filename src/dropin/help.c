/* SPDX-License-Identifier: Apache-2.0 */
/* help.c: the texts of holdfast-etcd's --help and manual page. */
#include "dropin/dropin_internal.h"

#include "data_dir.h"

static const struct usage_exit exits[] = {
    {EXIT_CODE_FAILURE, "the data directory cannot be written, or holdfastd cannot be run"},
    {EXIT_CODE_USAGE, "the command line makes no sense"},
    {EXIT_CODE_DATA_FORMAT, "the data directory has etcd's data, or lacks the data that it should have"},
    {EXIT_CODE_IN_USE, "another process uses the data directory"},
    {EXIT_CODE_CONFIG, "a setting is wrong or refused"},
    {0},
};

static const struct usage_term environment[] = {
    {"ETCD_*", "The value of a flag: ETCD_DATA_DIR stands for --data-dir"},
    {OWN_PREFIX "*",
     "A key of holdfast.conf(5): " OWN_PREFIX "BACKUP_TO sets backup.to. It takes precedence over etcd's settings"},
    {0},
};

static const struct usage_term files[] = {
    {"DATA_DIR/" DROPIN_CONFIG_NAME,
     "The configuration, which each start replaces. Give it to the commands of holdfastctl that take --file"},
    {0},
};

const struct usage_program dropin_program = {
    .name = "holdfast-etcd",
    .section = "8",
    .title = "start holdfast with the settings of etcd",
    .text = "Start a node of holdfast with the flags, ETCD_* variables or YAML file of etcd 3.4 to 3.7.",
    .description =
        "The program writes a configuration into the data directory, and becomes holdfastd with the same process id. "
        "From then on the signals and exit codes of holdfastd(8) apply. "
        "holdfastctl config from-etcd prints the configuration and starts nothing.\n\n"
        "etcd's defaults apply. A setting that restricts access is honoured or refused. "
        "Settings that holdfast does not need are "
        "ignored, and one line names them. --help lists every flag, and what becomes of it.\n\n"
        "If the data directory has etcd's data, the program changes nothing, and prints the commands "
        "that convert the data.",
    .exits = exits,
    .environment = environment,
    .files = files,
    .example = "holdfast-etcd --name n1 --data-dir /var/lib/etcd/n1\n"
               "holdfast-etcd --config-file /etc/etcd/etcd.yml",
    .also = "holdfastd(8), holdfastctl(1), holdfast.conf(5)",
};

void dropin_print_flags(FILE *out)
{
    static const char *const titles[] = {
        [FLAG_USED] = "Flags of etcd, and the keys of holdfast.conf(5) that they set",
        [FLAG_GUARD] = "Security",
        [FLAG_IGNORED] = "Ignored",
        [FLAG_REFUSED] = "Refused, unless they have etcd's default",
    };
    for (size_t i = 0; i < flag_count; i++) {
        const struct flag *flag = &flag_table[i];
        if (i == 0 || flag->use != flag_table[i - 1].use) {
            fprintf(out, "\n%s:\n", titles[flag->use]);
        }
        if (flag->text != NULL) {
            fprintf(out, "  --%-33s %s\n", flag->name, flag->text);
        } else {
            fprintf(out, "  --%s\n", flag->name);
        }
    }
    fprintf(out, "\nA flag may also begin with --experimental-. A variable such as " OWN_PREFIX
                 "BACKUP_TO sets a key of holdfast.\n");
}
