/* slow_sync MILLIS PROGRAM ARGS..: runs PROGRAM, whose every fsync, fdatasync, msync and sync_file_range begins MILLIS
 * late, as on a disk that is about to fail. None begins while the file exists that SYNC_PAUSE names.
 */
#include "supervisor.h"

/* Calls held back at the same time; a program syncs from a handful of threads. */
#define HELD_MAX 1024

struct held {
    uint64_t id;
    int64_t due_ms;
};

static int64_t now_ms(void) {
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

/* Lets each held call go on when it is due. All wait equally long, so the oldest is always the next. */
static void supervise(int listener, int64_t delay_ms) {
    static struct held held[HELD_MAX];
    size_t first = 0, count = 0;
    const char *pause = getenv("SYNC_PAUSE");
    for (;;) {
        while (pause != NULL && access(pause, F_OK) == 0)
            poll(NULL, 0, 10);
        int64_t wait = -1;
        if (count > 0) {
            wait = held[first].due_ms - now_ms();
            if (wait <= 0) {
                let_go(listener, held[first].id);
                first = (first + 1) % HELD_MAX;
                count--;
                continue;
            }
        }
        struct pollfd listen = {.fd = listener, .events = POLLIN};
        if (poll(&listen, 1, (int)wait) < 0 && errno != EINTR)
            die("poll");
        if (listen.revents & POLLIN) {
            struct seccomp_notif notice = {0};
            if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &notice) != 0)
                continue; /* its thread was killed meanwhile */
            if (count == HELD_MAX) {
                let_go(listener, notice.id);
                continue;
            }
            held[(first + count++) % HELD_MAX] = (struct held){notice.id, now_ms() + delay_ms};
        } else if (listen.revents & (POLLHUP | POLLERR)) {
            exit(0); /* the program has ended */
        }
    }
}

int main(int argc, char **argv) {
    static const int syncs[] = {SYS_fsync, SYS_fdatasync, SYS_msync, SYS_sync_file_range};
    return run_supervised(argc, argv, syncs, sizeof(syncs) / sizeof(syncs[0]), supervise);
}
