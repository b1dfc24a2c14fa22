/* SPDX-License-Identifier: Apache-2.0 */
/* test_data_dir.c: a new data directory survives a power cut. It replaces fsync, so it is a program of its own. (src/store/data_dir.c) */
#include "suite.h"

#include "data_dir.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static ino_t synced;

int fsync(int fd)
{
    struct stat facts;
    int result = fstat(fd, &facts);
    synced = result == 0 ? facts.st_ino : 0;
    return result;
}

/* The operator may have made it just before, so that counts as new, too. */
static void the_parent_of_a_new_directory_is_synced(void)
{
    for (int made_before = 0; made_before < 2; made_before++) {
        char parent[] = "/tmp/holdfast-test-parent-XXXXXX", data[64], lock[96];
        struct problem problem = {""};
        struct stat facts = {0};
        CU_ASSERT_TRUE_FATAL(mkdtemp(parent) != NULL && stat(parent, &facts) == 0);
        (void)snprintf(data, sizeof(data), "%s/data/", parent);
        (void)snprintf(lock, sizeof(lock), "%sholdfast.lock", data);
        CU_ASSERT_TRUE(!made_before || mkdir(data, 0755) == 0);
        synced = 0;
        CU_ASSERT_EQUAL(data_dir_take(data, true, &problem), OK);
        CU_ASSERT_EQUAL(synced, facts.st_ino);
        CU_ASSERT_TRUE(unlink(lock) == 0 && rmdir(data) == 0 && rmdir(parent) == 0);
    }
}

SUITE("node data dir", TEST(the_parent_of_a_new_directory_is_synced))
