#include "cli/rows/transfer.h"

#include <absl/strings/match.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace multiraft::cli {
namespace {

constexpr uint64_t kLongTransfer = 100'000;

}  // namespace

Result<RowFormat> row_format_of(const Arguments& arguments, const std::string& path) {
  const bool is_table =
      absl::EndsWithIgnoreCase(path, ".csv") || absl::EndsWithIgnoreCase(path, ".tsv");
  const std::string name = arguments.text("format", is_table ? "csv" : "jsonl");
  if (name == "csv") return RowFormat::kCsv;
  if (name == "jsonl") return RowFormat::kJsonLines;
  return Status(StatusCode::kInvalidArgument, "--format must be jsonl or csv");
}

ByteSource bytes_of_file(std::FILE* file) {
  return [file]() -> Result<std::string> {
    std::string bytes(size_t{64} * 1024, '\0');
    bytes.resize(std::fread(bytes.data(), 1, bytes.size(), file));
    if (std::ferror(file) != 0) return Status(StatusCode::kIoError, std::strerror(errno));
    return bytes;
  };
}

std::string file_error(const std::string& path) { return path + ": " + std::strerror(errno); }

void show_transfer(Session& session, uint64_t done, uint64_t total) {
  constexpr uint64_t kWidth = 30;
  if (total == 0) return;
  const uint64_t percent = 100 * std::min(done, total) / total;
  if (isatty(STDERR_FILENO) != 0) {
    std::string bar(kWidth * percent / 100, '#');
    bar.resize(kWidth, '.');
    session.show_progress("[" + bar + "] " + std::to_string(percent) + " %  " +
                          std::to_string(done) + " of " + std::to_string(total) + " keys");
  } else if (total >= kLongTransfer) {
    session.show_progress(std::to_string(percent / 10 * 10) + " % of " + std::to_string(total) +
                          " keys");
  }
}

void show_step(Session& session, const std::string& step, uint64_t total) {
  if (isatty(STDERR_FILENO) == 0 && total < kLongTransfer) return;
  session.show_progress(step + " " + std::to_string(total) + " keys");
}

}  // namespace multiraft::cli
