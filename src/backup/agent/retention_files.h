#pragma once
// The files in the directory retention/ of a location (docs/formats/continuous-backup.md). None is
// ever replaced, and it does no harm if one cannot be removed.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backup/agent/catalog.h"
#include "backup/storage/storage.h"

namespace multiraft::agent {

inline const std::string kRetentionDirectory = "retention";
inline constexpr uint64_t kDayMs = 86'400'000;
/// A hold that is not renewed ends after agents have run for this long.
inline constexpr uint64_t kHoldMs = 3 * kDayMs;
inline constexpr size_t kAgesMax = 20'000;

/// An empty file that records the period. The one that sorts last applies.
struct KeepFile {
  uint64_t sequence = 0;
  uint64_t keep_ms = 0;

  std::string path() const;
  static std::optional<KeepFile> parse(std::string_view path);
  friend auto operator<=>(const KeepFile&, const KeepFile&) = default;
};

/// A file with Ages. The one that sorts last applies.
struct AgesFile {
  uint64_t sequence = 0;
  uint64_t nonce = 0;

  std::string path() const;
  static std::optional<AgesFile> parse(std::string_view path);
  friend auto operator<=>(const AgesFile&, const AgesFile&) = default;
};

/// An empty file by which a restore keeps a segment, and all later ones, from being removed.
struct HoldFile {
  RunId segment{};
  uint64_t written_ms = 0;  ///< By the clock of the restore. It is only shown.
  uint32_t nonce = 0;

  std::string path() const;
  static std::optional<HoldFile> parse(std::string_view path);
  friend auto operator<=>(const HoldFile&, const HoldFile&) = default;
};

/// For how many milliseconds files are known to have existed at least, by their paths.
using Ages = std::map<std::string, uint64_t>;

/// Only the first kAgesMax are written.
std::string encode_ages(const Ages& ages);
/// kCorruption, or kUnsupported if a newer version has written the file.
Result<Ages> decode_ages(std::string_view bytes);

/// Each list is sorted.
struct RetentionFiles {
  std::vector<KeepFile> keeps;
  std::vector<AgesFile> ages;
  std::vector<HoldFile> holds;
  std::vector<std::string> leftovers;  ///< The paths of files whose writers have not finished.

  static Result<RetentionFiles> list(storage::Storage& storage);
  /// The period of the last KeepFile, or else that of the last segment; 0 if there is neither.
  uint64_t recorded_keep_ms(const Catalog& catalog) const;
  /// Writes a KeepFile that replaces those in `keeps`.
  Status record_keep(storage::Storage& storage, uint64_t keep_ms) const;
  /// The ages of the last AgesFile; kNotFound if there is none.
  Result<Ages> read_ages(storage::Storage& storage) const;
};

/// Goes back from `oldest_segment` to the oldest segment that `holds` name, and that exists.
RunId with_holds(const Catalog& catalog, RunId oldest_segment, const std::vector<HoldFile>& holds);
/// kConflict if a restore has taken a hold that is not in `known`, on a segment before
/// `oldest_segment`. Call it before each removal.
Status check_no_new_hold(storage::Storage& storage, const RunId& oldest_segment,
                         const std::vector<HoldFile>& known);

/// A duration as --keep takes it, such as "7d" or "90m".
std::string keep_text(uint64_t keep_ms);

}  // namespace multiraft::agent
