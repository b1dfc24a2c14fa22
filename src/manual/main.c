/* SPDX-License-Identifier: Apache-2.0 */
/* main.c: writes a manual page during the build; this program is not installed. `manual PAGE [SAMPLE] >FILE` */
#include "cli/commands.h"
#include "manual/pages.h"

#include "dropin/dropin.h"
#include "usage/holdfastd.h"

#include <string.h>

int main(int argc, char **argv)
{
    const char *page = argc > 1 ? argv[1] : "";
    FILE *sample = NULL;
    if (strcmp(page, "holdfastctl.1") == 0) {
        page_program(&cli_program, stdout);
    } else if (strcmp(page, "holdfastd.8") == 0) {
        page_program(&daemon_program, stdout);
    } else if (strcmp(page, "holdfast-etcd.8") == 0) {
        page_program(&dropin_program, stdout);
    } else if (strcmp(page, "holdfast.conf.5") == 0 && argc == 3 && (sample = fopen(argv[2], "re")) != NULL) {
        page_configuration(sample, stdout);
        (void)fclose(sample);
    } else {
        fprintf(stderr, "manual: no such page, or the sample cannot be read\n");
        return EXIT_CODE_USAGE;
    }
    return fflush(stdout) == 0 ? EXIT_CODE_OK : EXIT_CODE_FAILURE;
}
