// Stops the real clocks for the whole program, so that a run does not depend on the speed of the machine.
//
// Libraries read them behind tokio's back: a server of h2, for one, forgets a stream that it has reset after a real second.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    if (clock != CLOCK_MONOTONIC && clock != CLOCK_REALTIME) {
        return syscall(SYS_clock_gettime, clock, time);
    }
    *time = (struct timespec){.tv_sec = 1};
    return 0;
}
