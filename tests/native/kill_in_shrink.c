/* kill_in_shrink COUNT PROGRAM ARGS..: runs a member, and kills it instead of the COUNT-th call that may change the
 * disk, of the threads that shrink its database and remove the old file.
 */
#include "supervisor.h"

static int is_shrinking(uint32_t thread) {
    char path[64], name[32] = "";
    snprintf(path, sizeof(path), "/proc/%u/comm", thread);
    FILE *file = fopen(path, "r");
    if (file == NULL)
        return 0; /* it has ended meanwhile */
    int has_name = fgets(name, sizeof(name), file) != NULL;
    fclose(file);
    return has_name && (strcmp(name, "shrink\n") == 0 || strcmp(name, "mvcc-cleaner\n") == 0);
}

static void supervise(int listener, int64_t count) {
    for (;;) {
        struct pollfd listen = {.fd = listener, .events = POLLIN};
        if (poll(&listen, 1, -1) < 0 && errno != EINTR)
            die("poll");
        if (listen.revents & POLLIN) {
            struct seccomp_notif notice = {0};
            if (ioctl(listener, SECCOMP_IOCTL_NOTIF_RECV, &notice) != 0)
                continue; /* its thread was killed meanwhile */
            if (is_shrinking(notice.pid) && --count == 0)
                kill((pid_t)notice.pid, SIGKILL); /* the signal for one thread ends all */
            else
                let_go(listener, notice.id);
        } else if (listen.revents & (POLLHUP | POLLERR)) {
            exit(0); /* the program has ended */
        }
    }
}

int main(int argc, char **argv) {
    static const int calls[] = {
        SYS_openat, SYS_write, SYS_writev, SYS_pwrite64, SYS_pwritev, SYS_ftruncate, SYS_fallocate,
        SYS_fsync, SYS_fdatasync, SYS_msync, SYS_mkdirat, SYS_renameat2, SYS_unlinkat,
#ifdef SYS_renameat
        SYS_renameat,
#endif
#ifdef SYS_open /* newer architectures have only the calls that end in "at" */
        SYS_open, SYS_mkdir, SYS_rename, SYS_unlink, SYS_rmdir,
#endif
    };
    return run_supervised(argc, argv, calls, sizeof(calls) / sizeof(calls[0]), supervise);
}
