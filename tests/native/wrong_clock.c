/* A library for LD_PRELOAD. The time of day is wrong by the seconds in the file that WRONG_CLOCK names: eight bytes, which
 * may change while the program runs.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *offset;
static int (*right_time)(clockid_t, struct timespec *);

__attribute__((constructor)) static void begin(void) {
    const char *path = getenv("WRONG_CLOCK");
    int file = path ? open(path, O_RDONLY) : -1;
    offset = mmap(NULL, sizeof(*offset), PROT_READ, MAP_SHARED, file, 0);
    if (offset == MAP_FAILED)
        abort();
    close(file);
    right_time = (int (*)(clockid_t, struct timespec *))dlsym(RTLD_NEXT, "clock_gettime");
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    /* Other constructors may run first. */
    if (!right_time)
        return (int)syscall(SYS_clock_gettime, clock, time);
    int result = right_time(clock, time);
    if (result == 0 && clock == CLOCK_REALTIME)
        time->tv_sec += *offset;
    return result;
}
