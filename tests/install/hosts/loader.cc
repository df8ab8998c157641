// Loads the shared object of plugin.cc twice. Each time, a thread uses it, unloads it, and ends.

#include <dlfcn.h>

#include <cstdio>
#include <cstdlib>
#include <thread>

int main(int, char** argv) {
  for (int round = 0; round < 2; ++round) {
    std::thread([path = argv[1]] {
      void* const plugin = dlopen(path, RTLD_NOW);
      if (plugin == nullptr) {
        std::fprintf(stderr, "%s\n", dlerror());
        std::exit(1);
      }
      reinterpret_cast<void (*)(const char*)>(dlsym(plugin, "run_node"))("state");
      dlclose(plugin);
    }).join();
  }
}
