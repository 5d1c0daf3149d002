// A library for LD_PRELOAD. SIGUSR1 sets the wall clock of the process 40 days ahead, and SIGUSR2 sets it right again.
// libfaketime cannot be used: it allocates while jemalloc initializes, which deadlocks.
#include <signal.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static _Atomic int offset;

static void set_offset(int number) { offset = number == SIGUSR1 ? 40 * 24 * 3600 : 0; }

__attribute__((constructor)) static void handle_signals(void) {
    signal(SIGUSR1, set_offset);
    signal(SIGUSR2, set_offset);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    int result = syscall(SYS_clock_gettime, clock, time);
    if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec += offset;
    return result;
}
