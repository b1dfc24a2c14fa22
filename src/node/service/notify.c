/* SPDX-License-Identifier: Apache-2.0 */
/* notify.c: see notify.h. */
#include "notify.h"

#include "usage/usage.h"

#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

/* Returns the size of the address. 0: there is no manager, or its address has an unknown form. */
static socklen_t find_manager(struct sockaddr_un *address)
{
    const char *name = getenv("NOTIFY_SOCKET");
    if (name == NULL || (name[0] != '/' && name[0] != '@') || strlen(name) > sizeof(address->sun_path)) {
        return 0;
    }
    /* The size marks the end of the name. A zero byte at the end would be a part of an abstract name. */
    size_t size = strlen(name);
    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    memcpy(address->sun_path, name, size);
    if (name[0] == '@') {
        address->sun_path[0] = '\0';
    }
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size);
}

PRINTF_LIKE(2, 0) static void send_message(int flags, const char *format, va_list arguments)
{
    struct sockaddr_un address;
    socklen_t address_size = find_manager(&address);
    if (address_size == 0) {
        return;
    }
    int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return;
    }
    const struct timeval limit = {.tv_sec = NOTIFY_WAIT_S};
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof(limit));
    struct buffer text = {0};
    buffer_vprintf(&text, format, arguments);
    (void)sendto(fd, text.data, text.size, flags | MSG_NOSIGNAL, (const struct sockaddr *)&address, address_size);
    buffer_free(&text);
    (void)close(fd);
}

void notify_send(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    send_message(0, format, arguments);
    va_end(arguments);
}

void notify_offer(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    send_message(MSG_DONTWAIT, format, arguments);
    va_end(arguments);
}

uint64_t notify_watchdog_us(void)
{
    const char *interval = getenv("WATCHDOG_USEC");
    int64_t interval_us = 0;
    if (interval == NULL || !usage_number(interval, 1, INT64_MAX, &interval_us)) {
        return 0;
    }
    /* A child inherits the variables of the process that the manager watches. */
    const char *watched = getenv("WATCHDOG_PID");
    int64_t pid = 0;
    if (watched != NULL && (!usage_number(watched, 1, INT32_MAX, &pid) || pid != getpid())) {
        return 0;
    }
    return (uint64_t)interval_us;
}
