#pragma once
// A small file beside the user's file, in which `import` or `export` records what --continue needs.

#include <optional>
#include <string>
#include <string_view>
#include <utility>

namespace multiraft::cli {

/// The user may have another file of the same name, so only a file that is recognizably a mark is
/// changed or removed. A mark is not synced: without it, --continue only knows less.
class MarkFile {
 public:
  using Recognizer = bool (*)(std::string_view text);

  /// With an empty `path` nothing is recorded.
  MarkFile(std::string path, Recognizer is_mark) : path_(std::move(path)), is_mark_(is_mark) {}

  const std::string& path() const { return path_; }
  /// Nullopt if there is no mark.
  std::optional<std::string> read() const;
  /// True if something else has the name of the mark.
  bool is_foreign() const;
  /// False if the text could not be recorded.
  bool write(std::string_view text) const;
  void remove() const;

 private:
  const std::string path_;
  const Recognizer is_mark_;
};

}  // namespace multiraft::cli
