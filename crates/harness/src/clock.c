// A library for LD_PRELOAD that adds OFFSET seconds to the wall clock.
// libfaketime cannot be used: it allocates while jemalloc initializes, which deadlocks.
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#ifndef OFFSET
#define OFFSET linked_offset()

// The offset is the target of a symbolic link, which can be replaced atomically and read with one call.
static long long linked_offset(void) {
  const char *path = getenv("CLOCK_OFFSET_LINK");
  char text[32] = {0};
  return path && readlink(path, text, sizeof text - 1) > 0 ? atoll(text) : 0;
}
#endif

int clock_gettime(clockid_t clock, struct timespec *time) {
  int result = syscall(SYS_clock_gettime, clock, time);
  if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec += OFFSET;
  return result;
}
