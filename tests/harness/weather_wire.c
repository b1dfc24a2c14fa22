/* SPDX-License-Identifier: Apache-2.0 */
/*
 * weather_wire.c: carries IPv4 packets between tun devices, with delay and loss. It needs no netem in the kernel.
 *
 *     weather_wire RULES TUN...
 *
 * All arguments are open file descriptors. The address of the host at the nth device ends in n, counted from 1. RULES
 * has a `struct rule` for each sender and receiver, which weather.py changes while this program runs.
 */
#define _GNU_SOURCE
#include <err.h>
#include <poll.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

#define HOSTS_MAX        8
#define PACKET_MAX       65536
#define IPV4_HEADER      20 /* its last byte is the last one of the receiver's address */
#define HIGHEST_PRIORITY (-20)
#define SECOND_US        1000000

struct rule {
    uint32_t delay_us, loss_percent;
};

struct packet {
    struct packet *next;
    int64_t due_us;
    size_t size;
    unsigned char bytes[];
};

/* The packets under way in one direction. TCP's windows limit their number. */
struct queue {
    struct packet *first, *last;
};

static const volatile struct rule *rules;
static struct queue queues[HOSTS_MAX][HOSTS_MAX];
static struct pollfd devices[HOSTS_MAX];
static int host_count;

static int64_t now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * SECOND_US + now.tv_nsec / 1000;
}

static void take_packet(int from, const unsigned char *bytes, size_t size)
{
    if (size < IPV4_HEADER || bytes[0] >> 4 != 4) {
        return;
    }
    int to = bytes[IPV4_HEADER - 1] - 1;
    if (to < 0 || to >= host_count) {
        return;
    }
    struct rule rule = rules[from * host_count + to];
    if (lrand48() % 100 < rule.loss_percent) {
        return;
    }
    struct packet *packet = malloc(sizeof(*packet) + size);
    if (packet == NULL) {
        err(1, "malloc");
    }
    *packet = (struct packet){.due_us = now_us() + rule.delay_us, .size = size};
    memcpy(packet->bytes, bytes, size);
    struct queue *queue = &queues[from][to];
    if (queue->first == NULL) {
        queue->first = packet;
    } else {
        queue->last->next = packet;
    }
    queue->last = packet;
}

/* Delivers the packets that are due, and returns the time until the next one is. */
static int64_t deliver(struct queue *queue, int device)
{
    while (queue->first != NULL) {
        struct packet *packet = queue->first;
        int64_t wait_us = packet->due_us - now_us();
        if (wait_us > 0) {
            return wait_us;
        }
        if (write(device, packet->bytes, packet->size) < 0) {
            warn("a packet is lost");
        }
        queue->first = packet->next;
        free(packet);
    }
    return SECOND_US;
}

static void deliver_and_wait(void)
{
    int64_t least_us = SECOND_US;
    for (int from = 0; from < host_count; from++) {
        for (int to = 0; to < host_count; to++) {
            int64_t wait_us = deliver(&queues[from][to], devices[to].fd);
            least_us = wait_us < least_us ? wait_us : least_us;
        }
    }
    struct timespec wait = {.tv_sec = least_us / SECOND_US, .tv_nsec = least_us % SECOND_US * 1000};
    ppoll(devices, (nfds_t)host_count, &wait, NULL);
}

int main(int argc, char **argv)
{
    host_count = argc - 2;
    if (host_count < 2 || host_count > HOSTS_MAX) {
        errx(1, "usage: weather_wire RULES TUN...");
    }
    rules = mmap(NULL, sizeof(*rules) * (size_t)(host_count * host_count), PROT_READ, MAP_SHARED, atoi(argv[1]), 0);
    if (rules == MAP_FAILED) {
        err(1, "mmap");
    }
    for (int i = 0; i < host_count; i++) {
        devices[i] = (struct pollfd){.fd = atoi(argv[i + 2]), .events = POLLIN};
    }
    setpriority(PRIO_PROCESS, 0, HIGHEST_PRIORITY); /* a real network does not wait for a processor */
    for (;;) {
        deliver_and_wait();
        for (int from = 0; from < host_count; from++) {
            static unsigned char bytes[PACKET_MAX];
            ssize_t size = devices[from].revents != 0 ? read(devices[from].fd, bytes, sizeof(bytes)) : 0;
            if (size > 0) {
                take_packet(from, bytes, (size_t)size);
            }
        }
    }
}
