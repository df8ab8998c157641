#pragma once
// Which spans of the keyspace a backup has so far.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "backup/answers.h"
#include "backup/archive.h"
#include "base/span.h"

namespace multiraft::backup {

/// The result for one range.
struct SavedSpan {
  KeySpan keys;
  GroupId range;
  std::optional<ArchiveFile> file{};      ///< nullopt: the range is missing from a partial backup.
  std::optional<LockedKeys> undecided{};  ///< Keys that were saved with their earlier values.
};

/// Spans that do not overlap.
class KeyCover {
 public:
  /// Removes and returns the spans that overlap the new one, which may leave gaps.
  std::vector<SavedSpan> add(SavedSpan span);
  /// True if there is no gap within these keys.
  bool covers(const KeySpan& keys) const;
  /// By their first keys.
  const std::map<std::string, SavedSpan>& spans() const { return spans_; }

 private:
  std::map<std::string, SavedSpan> spans_;
};

}  // namespace multiraft::backup
