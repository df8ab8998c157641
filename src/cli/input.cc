#include "cli/input.h"

#include <array>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace multiraft::cli {

Result<std::string> read_input(const std::string& path, size_t bytes_max, std::string_view what) {
  std::FILE* file = path == "-" ? stdin : std::fopen(path.c_str(), "rb");
  if (file == nullptr) {
    return Status(StatusCode::kIoError, path + ": " + std::strerror(errno));
  }
  std::string text;
  bool is_too_large = false;
  std::array<char, 64 * 1024> buffer{};
  while (const size_t n = std::fread(buffer.data(), 1, buffer.size(), file)) {
    is_too_large = n > bytes_max - text.size();
    if (is_too_large) break;
    text.append(buffer.data(), n);
  }
  const bool failed = std::ferror(file) != 0;
  if (file != stdin) std::fclose(file);
  if (failed) return Status(StatusCode::kIoError, path + " cannot be read");
  if (is_too_large) {
    return Status(StatusCode::kTooLarge,
                  (path == "-" ? "standard input" : path) + " is too large: " + std::string(what) +
                      " has at most " + std::to_string(bytes_max) + " bytes");
  }
  return text;
}

std::string temporary_directory() {
  const char* variable = std::getenv("TMPDIR");
  return variable != nullptr && *variable != '\0' ? variable : "/var/tmp";
}

}  // namespace multiraft::cli
