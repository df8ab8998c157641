// Preloaded into a binary, it adds CLOCK_SHIFT_S seconds to the wall clock. libfaketime cannot do
// that beside jemalloc, which reads the clock while libfaketime allocates.

#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int clock_gettime(clockid_t clock, struct timespec* now) {
  const int result = (int)syscall(SYS_clock_gettime, clock, now);
  const char* shift = clock == CLOCK_REALTIME ? getenv("CLOCK_SHIFT_S") : NULL;
  if (result == 0 && shift != NULL) now->tv_sec += atoll(shift);
  return result;
}

// OpenSSL checks the validity of certificates with this function.
time_t time(time_t* result) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (result != NULL) *result = now.tv_sec;
  return now.tv_sec;
}
