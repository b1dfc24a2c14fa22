/* SPDX-License-Identifier: Apache-2.0 */
/*
 * slow_disk FILE BASE OVERLAY CONTROL: serves FILE through FUSE with the latency and the caps of a cloud disk.
 * slow_disk.py runs it, and puts a loop device on FILE.
 *
 * FILE begins as a copy of the image BASE, which is never changed. Written blocks go to the sparse file OVERLAY.
 * CONTROL holds a `struct control`. The program prints a line once FILE is mounted, and exits when FILE has been
 * unmounted and closed.
 *
 * Reads and writes have a FIFO queue each. A request starts when the requests before it have used up their share of
 * both caps, and completes one latency later. So any number of requests overlap, and an idle disk saves up no burst.
 */
#define FUSE_USE_VERSION 35

#include <errno.h>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define BLOCK_BYTES       4096
#define REQUEST_BYTES_MAX (1 << 20)
#define QUEUE_LENGTH_MAX  1024 /* the kernel is told to keep no more requests in flight */
#define NS_PER_S          1000000000u
#define BLIND_NS_MAX      400000
#define NEVER             UINT64_MAX
#define PRIORITY_HIGHEST  (-20)

enum direction { READS, WRITES, DIRECTIONS };

/* Shared with slow_disk.py, which sets the limits and reads the counters at any time. */
struct control {
    uint64_t latency_ns;
    uint64_t operations_per_s; /* 0: no cap */
    uint64_t bytes_per_s;      /* 0: no cap */
    struct {
        uint64_t operations;
        uint64_t bytes;
    } completed[DIRECTIONS];
};

struct request {
    fuse_req_t handle;
    uint64_t due_ns;
    off_t offset;
    size_t size;
};

struct queue {
    struct request requests[QUEUE_LENGTH_MAX];
    size_t first;
    size_t count;
    uint64_t operations_free_ns; /* when each cap admits the next request */
    uint64_t bytes_free_ns;
};

static struct {
    int base;
    int overlay;
    off_t size;
    bool *is_in_overlay; /* by block */
    volatile struct control *control;
    struct queue queues[DIRECTIONS];
    uint64_t arrived_ns; /* of the request that is being handled */
} disk;

static void require(bool holds, const char *what)
{
    if (!holds) {
        fprintf(stderr, "slow_disk: %s: %s\n", what, strerror(errno));
        exit(EXIT_FAILURE);
    }
}

static uint64_t now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

static uint64_t later(uint64_t a_ns, uint64_t b_ns)
{
    return a_ns > b_ns ? a_ns : b_ns;
}

/* ---- contents */

static int file_at(off_t offset)
{
    return disk.is_in_overlay[offset / BLOCK_BYTES] ? disk.overlay : disk.base;
}

/* How many of these bytes lie in the same file as the first. */
static size_t run_bytes(off_t offset, size_t size)
{
    size_t run = BLOCK_BYTES - (size_t)(offset % BLOCK_BYTES);
    while (run < size && file_at(offset + (off_t)run) == file_at(offset)) {
        run += BLOCK_BYTES;
    }
    return run < size ? run : size;
}

static bool is_whole_blocks(off_t offset, size_t size)
{
    return offset % BLOCK_BYTES == 0 && size % BLOCK_BYTES == 0 && offset + (off_t)size <= disk.size;
}

static void move_to_overlay(off_t offset, size_t size)
{
    memset(&disk.is_in_overlay[offset / BLOCK_BYTES], true, size / BLOCK_BYTES);
}

static void reply_with_contents(const struct request *request)
{
    static char contents[REQUEST_BYTES_MAX];
    for (size_t done = 0; done < request->size;) {
        off_t offset = request->offset + (off_t)done;
        ssize_t got = pread(file_at(offset), contents + done, run_bytes(offset, request->size - done), offset);
        if (got <= 0) {
            fuse_reply_err(request->handle, EIO);
            return;
        }
        done += (size_t)got;
    }
    fuse_reply_buf(request->handle, contents, request->size);
}

/* ---- timing */

/* Charges an amount to one cap, and returns when that cap lets the request start. */
static uint64_t charge(uint64_t *free_ns, uint64_t amount, uint64_t per_s)
{
    uint64_t start_ns = later(*free_ns, disk.arrived_ns);
    *free_ns = start_ns + (per_s == 0 ? 0 : amount * NS_PER_S / per_s);
    return start_ns;
}

static void enqueue(enum direction direction, fuse_req_t handle, off_t offset, size_t size)
{
    struct queue *queue = &disk.queues[direction];
    require(queue->count < QUEUE_LENGTH_MAX, "too many requests in flight");
    uint64_t start_ns = later(charge(&queue->operations_free_ns, 1, disk.control->operations_per_s),
                              charge(&queue->bytes_free_ns, size, disk.control->bytes_per_s));
    queue->requests[(queue->first + queue->count) % QUEUE_LENGTH_MAX] = (struct request){
        .handle = handle, .due_ns = start_ns + disk.control->latency_ns, .offset = offset, .size = size};
    queue->count++;
}

/* Returns when the queue's next request is due, or NEVER. */
static uint64_t complete_due(enum direction direction)
{
    struct queue *queue = &disk.queues[direction];
    while (queue->count > 0) {
        const struct request *request = &queue->requests[queue->first];
        if (request->due_ns > now_ns()) {
            return request->due_ns;
        }
        disk.control->completed[direction].operations++;
        disk.control->completed[direction].bytes += request->size;
        if (direction == READS) {
            reply_with_contents(request);
        } else {
            fuse_reply_write(request->handle, request->size);
        }
        queue->first = (queue->first + 1) % QUEUE_LENGTH_MAX;
        queue->count--;
    }
    return NEVER;
}

/* ---- FUSE */

static void on_init(void *unused, struct fuse_conn_info *connection)
{
    (void)unused;
    connection->want = connection->capable & FUSE_CAP_ASYNC_DIO;
    connection->max_write = REQUEST_BYTES_MAX; /* it also limits reads */
    connection->max_background = QUEUE_LENGTH_MAX;
    connection->congestion_threshold = QUEUE_LENGTH_MAX;
}

static void on_getattr(fuse_req_t handle, fuse_ino_t inode, struct fuse_file_info *file)
{
    (void)file;
    const double valid_s = 1e9;
    struct stat attributes = {.st_ino = inode, .st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = disk.size};
    fuse_reply_attr(handle, &attributes, valid_s);
}

static void on_open(fuse_req_t handle, fuse_ino_t inode, struct fuse_file_info *file)
{
    (void)inode;
    file->direct_io = 1;
    fuse_reply_open(handle, file);
}

static void on_read(fuse_req_t handle, fuse_ino_t inode, size_t size, off_t offset, struct fuse_file_info *file)
{
    (void)inode;
    (void)file;
    if (offset + (off_t)size > disk.size || size > REQUEST_BYTES_MAX) {
        fuse_reply_err(handle, EINVAL);
        return;
    }
    enqueue(READS, handle, offset, size);
    /* If the host has not cached the blocks, its disk reads them during the simulated latency. */
    posix_fadvise(file_at(offset), offset, (off_t)size, POSIX_FADV_WILLNEED);
}

static void on_write(fuse_req_t handle, fuse_ino_t inode, const char *contents, size_t size, off_t offset,
                     struct fuse_file_info *file)
{
    (void)inode;
    (void)file;
    if (!is_whole_blocks(offset, size) || pwrite(disk.overlay, contents, size, offset) != (ssize_t)size) {
        fuse_reply_err(handle, EIO);
        return;
    }
    move_to_overlay(offset, size);
    enqueue(WRITES, handle, offset, size);
}

/* The loop device sends discards and writes of zeros this way. Both free the host's space, and take no time. */
static void on_fallocate(fuse_req_t handle, fuse_ino_t inode, int mode, off_t offset, off_t size,
                         struct fuse_file_info *file)
{
    (void)inode;
    (void)mode;
    (void)file;
    if (!is_whole_blocks(offset, (size_t)size) ||
        fallocate(disk.overlay, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, size) != 0) {
        fuse_reply_err(handle, EIO);
        return;
    }
    move_to_overlay(offset, (size_t)size);
    fuse_reply_err(handle, 0);
}

/* Returns whether a request has arrived, if `kernel` is given. */
static bool sleep_until(uint64_t due_ns, struct pollfd *kernel)
{
    uint64_t began_ns = now_ns();
    uint64_t wait_ns = later(due_ns, began_ns) - began_ns;
    struct timespec wait = {.tv_sec = (time_t)(wait_ns / NS_PER_S), .tv_nsec = (long)(wait_ns % NS_PER_S)};
    return ppoll(kernel, kernel == NULL ? 0 : 1, due_ns == NEVER ? NULL : &wait, NULL) > 0;
}

/* Returns false if no request was waiting. */
static bool receive(struct fuse_session *session)
{
    static _Alignas(BLOCK_BYTES) char message[BLOCK_BYTES + REQUEST_BYTES_MAX];
    ssize_t received = read(fuse_session_fd(session), message, sizeof(message));
    if (received > 0) {
        fuse_session_process_buf(session, &(struct fuse_buf){.mem = message, .size = (size_t)received});
    } else if (errno == ENODEV || errno == ECONNABORTED) {
        fuse_session_exit(session); /* unmounted */
    } else {
        require(errno == EAGAIN || errno == EINTR || errno == ENOENT, "/dev/fuse");
    }
    return received > 0;
}

/*
 * Wakeups are most of this program's CPU time. While a new read could not start before the next completion anyway,
 * arrivals therefore do not wake it. A write may then be seen up to BLIND_NS_MAX late. It counts as having arrived
 * halfway through the sleep, which keeps the mean latency right.
 */
static void serve(struct fuse_session *session)
{
    struct pollfd kernel = {.fd = fuse_session_fd(session), .events = POLLIN};
    require(fcntl(kernel.fd, F_SETFL, O_NONBLOCK) == 0, "fcntl");
    while (!fuse_session_exited(session)) {
        uint64_t reads_due_ns = complete_due(READS);
        uint64_t writes_due_ns = complete_due(WRITES);
        uint64_t due_ns = reads_due_ns < writes_due_ns ? reads_due_ns : writes_due_ns;
        uint64_t began_ns = now_ns();
        if (due_ns <= disk.queues[READS].operations_free_ns && due_ns <= began_ns + BLIND_NS_MAX) {
            sleep_until(due_ns, NULL);
            do {
                disk.arrived_ns = now_ns() - (later(due_ns, began_ns) - began_ns) / 2;
            } while (receive(session));
        } else if (sleep_until(due_ns, &kernel)) {
            disk.arrived_ns = now_ns();
            receive(session);
        }
    }
}

/*
 * Locks the image's data in RAM if it takes at most two thirds of it, so that the host's disk has no effect on reads.
 * All disks of an image share these pages.
 */
static void lock_base(void)
{
    struct stat status;
    require(fstat(disk.base, &status) == 0, "fstat");
    if (status.st_blocks * S_BLKSIZE > sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE) / 3 * 2) {
        return;
    }
    char *contents = mmap(NULL, (size_t)disk.size, PROT_READ, MAP_SHARED, disk.base, 0);
    require(contents != MAP_FAILED, "mmap");
    off_t end = 0;
    for (off_t start = lseek(disk.base, 0, SEEK_DATA); start >= 0; start = lseek(disk.base, end, SEEK_DATA)) {
        end = lseek(disk.base, start, SEEK_HOLE);
        require(mlock(contents + start, (size_t)(end - start)) == 0, "mlock");
    }
}

static void open_files(const char *base, const char *overlay, const char *control)
{
    disk.base = open(base, O_RDONLY | O_NOATIME);
    require(disk.base >= 0, base);
    disk.size = lseek(disk.base, 0, SEEK_END);
    disk.is_in_overlay = calloc((size_t)disk.size / BLOCK_BYTES + 1, sizeof(bool));
    require(disk.is_in_overlay != NULL, "calloc");
    disk.overlay = open(overlay, O_RDWR | O_NOATIME);
    require(disk.overlay >= 0 && ftruncate(disk.overlay, disk.size) == 0, overlay);
    disk.control = mmap(NULL, sizeof(struct control), PROT_READ | PROT_WRITE, MAP_SHARED, open(control, O_RDWR), 0);
    require(disk.control != MAP_FAILED, control);
}

int main(int count, char **words)
{
    if (count != 5) {
        fprintf(stderr, "usage: slow_disk FILE BASE OVERLAY CONTROL\n");
        return EXIT_FAILURE;
    }
    open_files(words[2], words[3], words[4]);
    lock_base();

    /* A real disk does not wait for a CPU. Without the privilege, the check in slow_disk.py shows the effect. */
    setpriority(PRIO_PROCESS, 0, PRIORITY_HIGHEST);
    prctl(PR_SET_TIMERSLACK, 1, 0, 0, 0);
    /* Memory reclaim in this process must not wait for writeback to the disk that it serves. */
    prctl(PR_SET_IO_FLUSHER, 1, 0, 0, 0);

    const struct fuse_lowlevel_ops operations = {.init = on_init,
                                                 .getattr = on_getattr,
                                                 .open = on_open,
                                                 .read = on_read,
                                                 .write = on_write,
                                                 .fallocate = on_fallocate};
    struct fuse_args arguments = FUSE_ARGS_INIT(1, words);
    struct fuse_session *session = fuse_session_new(&arguments, &operations, sizeof(operations), NULL);
    require(session != NULL && fuse_session_mount(session, words[1]) == 0, words[1]);
    require(puts("mounted") >= 0 && fflush(stdout) == 0, "stdout");
    serve(session);
    fuse_session_destroy(session);
    return EXIT_SUCCESS;
}
