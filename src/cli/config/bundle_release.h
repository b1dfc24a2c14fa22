/* SPDX-License-Identifier: Apache-2.0 */
/*
 * bundle_release.h: the tar files of a release that the bundles of nodes carry, at most one for each architecture. The
 * directory of `config new` keeps them as release-amd64.tar.gz and release-arm64.tar.gz, so that `config bundle` finds
 * them again.
 */
#ifndef HOLDFAST_CLI_BUNDLE_RELEASE_H
#define HOLDFAST_CLI_BUNDLE_RELEASE_H

#include "cli/output/file_set.h"

#include <stdio.h>

#define BUNDLE_ARCHITECTURES 2

/* All zero: the bundles carry no release. */
struct bundle_release {
    struct buffer tars[BUNDLE_ARCHITECTURES]; /* empty: there is none for this architecture */
};

/*
 * Read the tar files that `directory` keeps. `given` is NULL, or the path of one more. That replaces the one of its
 * architecture, and its copy is added to `files`. False: the error has been printed. Free *out in any case.
 */
MUST_USE bool bundle_release_read(const char *directory, const char *given, struct file_set *files,
                                  struct bundle_release *out);
/* Print the shell commands that install the release for the machine's processor. They call `refuse` of the bundle. */
void bundle_release_print(const struct bundle_release *release, FILE *out);
void bundle_release_free(struct bundle_release *release);

#endif
