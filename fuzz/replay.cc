// Runs every fuzz target once over its corpus, without a fuzzer, so that old errors stay fixed.
//
//   fuzz_replay FUZZ_DIRECTORY [TEXT]     only targets whose corpus has TEXT in its path
//
// If an assertion ends the process, the last line names the input that caused it.

#include <algorithm>
#include <csignal>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "fuzz/targets.h"

namespace {

using multiraft::fuzz::Target;

/// Name of the current input, for the signal handler.
const char* volatile g_input = "";

void say_input(int signal) {
  std::fprintf(stderr, "\nfuzz_replay: signal %d with %s\n", signal, g_input);
  std::signal(signal, SIG_DFL);
  std::raise(signal);
}

std::string content_of(const std::filesystem::path& path) {
  std::ifstream file(path, std::ios::binary);
  return {std::istreambuf_iterator<char>(file), {}};
}

void run(const Target& target, const std::string& name, const std::string& input) {
  g_input = name.c_str();
  // An exact copy lets a sanitizer notice a read beyond the end. As with libFuzzer, its address is
  // not null even if the input is empty.
  const auto bytes = std::make_unique<uint8_t[]>(input.size());
  std::copy(input.begin(), input.end(), bytes.get());
  target.run(bytes.get(), input.size());
  g_input = "";
}

size_t replay(const Target& target, const std::filesystem::path& root) {
  std::vector<std::filesystem::path> files;
  for (const auto& entry : std::filesystem::directory_iterator(root / target.corpus)) {
    files.push_back(entry.path());
  }
  std::sort(files.begin(), files.end());
  run(target, std::string(target.corpus) + ": the empty input", "");
  for (const auto& file : files) run(target, file.string(), content_of(file));
  return files.size();
}

}  // namespace

int main(int argc, char** argv) {
  if (argc < 2) {
    std::fprintf(stderr, "usage: fuzz_replay FUZZ_DIRECTORY [TEXT]\n");
    return 2;
  }
  for (const int signal : {SIGABRT, SIGSEGV, SIGBUS, SIGFPE}) std::signal(signal, say_input);
  const std::string_view wanted = argc > 2 ? argv[2] : "";
  size_t inputs = 0;
  for (const Target& target : multiraft::fuzz::targets()) {
    if (target.corpus.find(wanted) == std::string_view::npos) continue;
    const size_t count = replay(target, argv[1]);
    std::printf("%-28s %4zu inputs\n", std::string(target.corpus).c_str(), count);
    // A missing corpus must not look like a corpus without errors.
    if (count == 0) {
      std::fprintf(stderr, "fuzz_replay: %s is empty\n", std::string(target.corpus).c_str());
      return 1;
    }
    inputs += count;
  }
  std::printf("%zu inputs\n", inputs);
  return inputs == 0 ? 1 : 0;
}
