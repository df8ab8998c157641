// One libFuzzer program for all fuzz targets. scripts/fuzz runs it.
//
//   fuzzer --target=NAME [LIBFUZZER_FLAG...] [CORPUS_DIRECTORY... | INPUT_FILE...]
//
// libFuzzer ignores flags with two dashes, and passes them on to the processes that it starts.

#include <cstdio>
#include <cstdlib>
#include <span>
#include <string>

#include "fuzz/targets.h"

namespace {

const multiraft::fuzz::Target* g_target = nullptr;

}  // namespace

extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  for (const char* argument : std::span(*argv, static_cast<size_t>(*argc))) {
    for (const auto& target : multiraft::fuzz::targets()) {
      if (argument == "--target=" + std::string(target.name)) g_target = &target;
    }
  }
  if (g_target == nullptr) {
    std::fprintf(stderr, "fuzzer: pass --target=NAME; `scripts/fuzz --list` prints the names\n");
    std::exit(2);
  }
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  return g_target->run(data, size);
}
