// The preloaded library of Machine. It shifts the clocks of a process and delays its flushes, as a shared file says.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

#define BILLION 1000000000
#define REAL(name) static typeof(name) *real; if (!real) real = find(#name)

// The offsets and the delay are in nanoseconds.
static volatile struct { int64_t wall, elapsed, has_read_boot_time, flush_delay; } unmapped, *shared = &unmapped;

__attribute__((constructor)) static void map(void) {
    int file = open(getenv("MACHINE_SETTINGS"), O_RDWR);
    shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (shared == MAP_FAILED) abort();
    close(file);
}

// On x86-64, glibc also exports an older, incompatible condition variable.
static void *find(const char *name) { return dlvsym(RTLD_NEXT, name, "GLIBC_2.3.2") ?: dlsym(RTLD_NEXT, name); }

static int64_t offset_of(clockid_t clock) {
    switch (clock) {
    case CLOCK_REALTIME: case CLOCK_REALTIME_COARSE: return shared->wall;
    case CLOCK_MONOTONIC: case CLOCK_MONOTONIC_COARSE: case CLOCK_BOOTTIME: return shared->elapsed;
    default: return 0;
    }
}

static struct timespec shifted(const struct timespec *time, int64_t offset) {
    __int128 total = (__int128)time->tv_sec * BILLION + time->tv_nsec + offset;
    return (struct timespec){total / BILLION, total % BILLION};
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    REAL(clock_gettime);
    if (clock == CLOCK_BOOTTIME) shared->has_read_boot_time = 1;

    // A thread that was frozen in between would combine a time and an offset that do not belong together.
    int64_t offset;
    do {
        offset = offset_of(clock);
        if (real(clock, time) != 0) return -1;
    } while (offset != offset_of(clock));
    *time = shifted(time, offset);
    return 0;
}

int gettimeofday(struct timeval *time, void *zone) {
    struct timespec now;
    int result = clock_gettime(CLOCK_REALTIME, &now);
    TIMESPEC_TO_TIMEVAL(time, &now);
    return result;
}

// The kernel needs absolute deadlines on its own clocks. A condition variable hides its clock, but no uptime reaches a billion seconds.
int pthread_cond_timedwait(pthread_cond_t *condition, pthread_mutex_t *mutex, const struct timespec *until) {
    REAL(pthread_cond_timedwait);
    struct timespec deadline = shifted(until, -offset_of(until->tv_sec > BILLION ? CLOCK_REALTIME : CLOCK_MONOTONIC));
    return real(condition, mutex, &deadline);
}

int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock, const struct timespec *until) {
    REAL(pthread_cond_clockwait);
    struct timespec deadline = shifted(until, -offset_of(clock));
    return real(condition, mutex, clock, &deadline);
}

// This clock has no offset.
static int64_t raw_time(void) {
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC_RAW, &now);
    return (int64_t)now.tv_sec * BILLION + now.tv_nsec;
}

static void delay_flush(void) {
    const struct timespec step = {0, BILLION / 200};
    for (int64_t start = raw_time(); raw_time() - start < shared->flush_delay;) nanosleep(&step, NULL);
}

int fsync(int file) {
    REAL(fsync);
    delay_flush();
    return real(file);
}

int fdatasync(int file) {
    REAL(fdatasync);
    delay_flush();
    return real(file);
}
