/* SPDX-License-Identifier: Apache-2.0 */
/* test_machine_memory.c: the memory limit in each layout of /proc and /sys. tests/e2e/limits/test_memory.py uses the real
 * one. */
#include "../store/store_test.h"

#include "node/process/machine_memory.h"

#include <ftw.h>

#define RAM_BYTES (UINT64_C(8) << 30)

static char root[TEST_PATH_MAX];

static void put(const char *name, const char *text)
{
    char path[PATH_MAX];
    for (const char *slash = strchr(name, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        (void)snprintf(path, sizeof(path), "%s/%.*s", root, (int)(slash - name), name);
        (void)mkdir(path, 0700);
    }
    test_file_write(root, name, view_of_text(text));
}

static uint64_t limit(void)
{
    struct machine_memory memory;
    machine_memory_find(root, &memory);
    return memory.bytes;
}

static void begin(const char *groups)
{
    test_folder_make(root);
    CU_ASSERT_EQUAL(limit(), 0);
    put("proc/meminfo", "MemTotal:        8388608 kB\nMemFree:  1 kB\n");
    put("proc/self/cgroup", groups);
    CU_ASSERT_EQUAL(limit(), RAM_BYTES);
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    UNUSED(status);
    UNUSED(kind);
    UNUSED(place);
    return remove(path);
}

static void end(void)
{
    CU_ASSERT_EQUAL(nftw(root, remove_entry, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void v2_takes_the_lowest_limit_of_all_ancestors(void)
{
    begin("0::/system.slice/holdfast.service\n");
    put("sys/fs/cgroup/system.slice/holdfast.service/memory.max", "max\n");
    CU_ASSERT_EQUAL(limit(), RAM_BYTES);
    put("sys/fs/cgroup/system.slice/memory.max", "3000\n");
    CU_ASSERT_EQUAL(limit(), 3000);
    put("sys/fs/cgroup/system.slice/holdfast.service/memory.high", "2000\n");
    CU_ASSERT_EQUAL(limit(), 2000);
    end();
}

static void v2_in_a_container(void)
{
    begin("0::/\n");
    put("sys/fs/cgroup/memory.max", "1000\n");
    CU_ASSERT_EQUAL(limit(), 1000);
    end();
}

static void v1_in_a_container_that_sees_the_path_of_the_host(void)
{
    begin("5:cpu,cpuacct:/other\n4:memory:/docker/abc\n0::/\n");
    put("sys/fs/cgroup/memory/other/memory.limit_in_bytes", "1\n");
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    CU_ASSERT_EQUAL(limit(), RAM_BYTES);
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "1000\n");
    CU_ASSERT_EQUAL(limit(), 1000);
    end();
}

/* As in a task of Amazon ECS. */
static void v1_with_the_limit_on_a_hidden_parent(void)
{
    begin("4:memory:/ecs/task/container\n");
    put("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712\n");
    put("sys/fs/cgroup/memory/memory.stat", "rss 1\nhierarchical_memory_limit 1000\nhierarchical_memsw_limit 2000\n");
    CU_ASSERT_EQUAL(limit(), 1000);
    end();
}

SUITE("machine memory", TEST(v1_with_the_limit_on_a_hidden_parent), TEST(v2_takes_the_lowest_limit_of_all_ancestors),
      TEST(v2_in_a_container), TEST(v1_in_a_container_that_sees_the_path_of_the_host))
