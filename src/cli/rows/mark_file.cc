#include "cli/rows/mark_file.h"

#include <sys/stat.h>
#include <unistd.h>

#include "base/limits.h"
#include "cli/input.h"
#include "cli/rows/transfer.h"

namespace multiraft::cli {

std::optional<std::string> MarkFile::read() const {
  struct stat status {};
  if (lstat(path_.c_str(), &status) != 0 || !S_ISREG(status.st_mode)) return std::nullopt;
  Result<std::string> text = read_input(path_, limits::kMiB, "a mark");
  if (!text || !is_mark_(*text)) return std::nullopt;
  return std::move(*text);
}

bool MarkFile::is_foreign() const {
  struct stat status {};
  return lstat(path_.c_str(), &status) == 0 && !read();
}

bool MarkFile::write(std::string_view text) const {
  // The file is not truncated first, because an empty file would no longer be recognized.
  const bool exists = read().has_value();
  const File file(std::fopen(path_.c_str(), exists ? "r+be" : "wbxe"));
  if (!file) return false;
  const bool is_written = std::fwrite(text.data(), text.size(), 1, file.get()) == 1 &&
                          std::fflush(file.get()) == 0 &&
                          ftruncate(fileno(file.get()), static_cast<off_t>(text.size())) == 0;
  if (!is_written) unlink(path_.c_str());
  return is_written;
}

void MarkFile::remove() const {
  if (read()) unlink(path_.c_str());
}

}  // namespace multiraft::cli
