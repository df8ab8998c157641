// Preloaded into a node, this delays every pread and counts how many wait at once (slow_disk.py).
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

struct Disk {
  atomic_int latency_ms;
  atomic_int is_stalled;
  atomic_int waiting;
};

static struct Disk* disk;
static ssize_t (*real_pread)(int, void*, size_t, off_t);

__attribute__((constructor)) static void map_disk(void) {
  real_pread = dlsym(RTLD_NEXT, "pread");
  const int file = open(getenv("SLOW_DISK"), O_RDWR);
  disk = mmap(NULL, sizeof *disk, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (disk == MAP_FAILED) abort();
  close(file);
}

ssize_t pread(int file, void* buffer, size_t bytes, off_t offset) {
  const struct timespec latency = {.tv_nsec = disk->latency_ms * 1000000L};
  if (latency.tv_nsec > 0) {
    ++disk->waiting;
    do {
      nanosleep(&latency, NULL);
    } while (disk->is_stalled);
    --disk->waiting;
  }
  return real_pread(file, buffer, bytes, offset);
}

ssize_t pread64(int, void*, size_t, off64_t) __attribute__((alias("pread")));
