/* SPDX-License-Identifier: Apache-2.0 */
/* help.c: the texts of holdfast-etcd's --help and manual page. */
#include "dropin/dropin_internal.h"

#include "data_dir.h"

static const struct usage_exit exits[] = {
    {EXIT_CODE_FAILURE, "the data directory is not writable, or holdfastd cannot be executed"},
    {EXIT_CODE_USAGE, "invalid command line"},
    {EXIT_CODE_DATA_FORMAT, "the data directory contains etcd data, or expected data is missing"},
    {EXIT_CODE_IN_USE, "the data directory is in use by another process"},
    {EXIT_CODE_CONFIG, "a setting is invalid or unsupported"},
    {0},
};

static const struct usage_term environment[] = {
    {"ETCD_*", "Sets an etcd flag: ETCD_DATA_DIR is equivalent to --data-dir"},
    {OWN_PREFIX "*", "A holdfast.conf(5) setting: " OWN_PREFIX "BACKUP_TO sets backup.to. Overrides etcd's settings"},
    {0},
};

static const struct usage_term files[] = {
    {"DATA_DIR/" DROPIN_CONFIG_NAME,
     "The generated configuration, rewritten at every start. Pass it to holdfastctl commands that take --file"},
    {0},
};

const struct usage_program dropin_program = {
    .name = "holdfast-etcd",
    .section = "8",
    .title = "start holdfast with etcd's settings",
    .text = "Start a holdfast node with the flags, ETCD_* variables or YAML file of etcd 3.4 to 3.7.",
    .description =
        "holdfast-etcd writes a configuration file to the data directory and then executes holdfastd, keeping its "
        "process ID. From then on, the signals and exit codes of holdfastd(8) apply. To preview the configuration "
        "without starting a node, run holdfastctl config from-etcd.\n\n"
        "etcd's defaults apply. A setting that restricts access is either honored or rejected. Settings that "
        "holdfast does not need are ignored and listed in one log line. --help shows how each flag is handled.\n\n"
        "If the data directory contains etcd data, holdfast-etcd leaves it untouched and prints the commands to "
        "convert it.",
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
        [FLAG_USED] = "etcd flags and the holdfast.conf(5) settings they map to",
        [FLAG_GUARD] = "Security",
        [FLAG_IGNORED] = "Ignored",
        [FLAG_REFUSED] = "Rejected unless set to etcd's default",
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
    fprintf(out, "\nA flag may also begin with --experimental-. A variable such as " OWN_PREFIX "BACKUP_TO sets a "
                 "holdfast setting.\n");
}
