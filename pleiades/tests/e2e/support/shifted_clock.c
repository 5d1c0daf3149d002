// A library for LD_PRELOAD that adds OFFSET seconds to the wall clock. libfaketime deadlocks with jemalloc.
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec += OFFSET;
    return result;
}
