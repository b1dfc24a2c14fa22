/* SPDX-License-Identifier: Apache-2.0 */
/* Shows that a look-up finds addresses and names, and leaves no process and no descriptor behind. */
#include "suite.h"

#include "cli/connection/lookup.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

#define PORT 2379

static void assert_nothing_is_left(int fd)
{
    CU_ASSERT_TRUE(waitpid(-1, NULL, WNOHANG) < 0 && errno == ECHILD);
    CU_ASSERT_TRUE(fcntl(fd, F_GETFD) < 0);
}

static void address_needs_no_child(void)
{
    struct lookup l = {0};
    lookup_start(&l, "127.0.0.1", PORT);
    CU_ASSERT_EQUAL(l.child, 0);
    CU_ASSERT_TRUE(lookup_has_ended(&l));
    CU_ASSERT_EQUAL_FATAL(l.result.count, 1);
    CU_ASSERT_EQUAL(ntohl(l.result.addresses[0].v4.sin_addr.s_addr), INADDR_LOOPBACK);
    CU_ASSERT_EQUAL(ntohs(l.result.addresses[0].v4.sin_port), PORT);
}

static void name_of_the_hosts_file_is_found(void)
{
    struct lookup l = {0};
    lookup_start(&l, "localhost", PORT);
    CU_ASSERT_NOT_EQUAL_FATAL(l.child, 0);
    struct pollfd ended = {.fd = l.fd, .events = POLLIN};
    CU_ASSERT_EQUAL(poll(&ended, 1, -1), 1);
    CU_ASSERT_TRUE(lookup_has_ended(&l));
    CU_ASSERT_TRUE(l.result.count > 0);
    assert_nothing_is_left(ended.fd);
}

static void cancel_ends_the_child(void)
{
    struct lookup l = {0};
    lookup_start(&l, "localhost", PORT);
    int fd = l.fd;
    lookup_cancel(&l);
    CU_ASSERT_EQUAL(l.child, 0);
    assert_nothing_is_left(fd);
}

/* One more descriptor is enough for the hosts file, but not for the pipe to a child. */
static void name_is_found_if_no_child_can_start(void)
{
    struct rlimit before;
    CU_ASSERT_EQUAL_FATAL(getrlimit(RLIMIT_NOFILE, &before), 0);
    int lowest_free = dup(STDERR_FILENO);
    CU_ASSERT_EQUAL_FATAL(close(lowest_free), 0);
    const struct rlimit one_more = {.rlim_cur = (rlim_t)lowest_free + 1, .rlim_max = before.rlim_max};
    CU_ASSERT_EQUAL_FATAL(setrlimit(RLIMIT_NOFILE, &one_more), 0);
    struct lookup l = {0};
    lookup_start(&l, "localhost", PORT);
    CU_ASSERT_EQUAL_FATAL(setrlimit(RLIMIT_NOFILE, &before), 0);
    CU_ASSERT_EQUAL(l.child, 0);
    CU_ASSERT_TRUE(lookup_has_ended(&l));
    CU_ASSERT_TRUE(l.result.count > 0);
}

SUITE("look-up of a host", TEST(address_needs_no_child), TEST(name_of_the_hosts_file_is_found),
      TEST(cancel_ends_the_child), TEST(name_is_found_if_no_child_can_start))
