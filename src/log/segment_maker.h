#pragma once
// Creates segment files in advance and recycles old ones: slow work, for a separate thread.

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "env/env.h"
#include "log/end_marker.h"
#include "log/segment_table.h"
#include "multiraft/status.h"

namespace multiraft::log {

/// Must be used by one thread at a time.
///
/// The suffix of a file name shows its state, so that a crash at any point leaves nothing unclear:
/// *.seg has a valid, durable header and its full size; *.spare has old contents and can be reused;
/// *.new is being filled with zeros.
class SegmentMaker {
 public:
  enum class Need : uint8_t {
    kNow,
    /// No write waits for the segment yet. A new file must then leave as much space as it takes:
    /// old segments only become free when the state machines have space to save their data.
    kInAdvance,
  };

  SegmentMaker(env::Environment& env, std::string directory, uint64_t segment_bytes,
               uint64_t log_id, size_t spares_max)
      : env_(env),
        directory_(std::move(directory)),
        segment_bytes_(segment_bytes),
        log_id_(log_id),
        spares_max_(spares_max),
        end_(env.file_system(), directory_) {}

  /// From now on prepare() also opens files for direct access.
  void use_direct() { direct_ = true; }

  /// Adds a file that recovery found and that contains nothing needed.
  void add_spare(std::string name) { spares_.push_back(std::move(name)); }

  /// Marks the newest segment that the log keeps. It must be durable, and later ones may be
  /// deleted afterwards. Call it once, before the log is written to.
  Status mark_end(uint64_t newest) { return end_.open(newest); }

  /// Returns a durable, empty segment with this id, which the end marker names. It is a reused
  /// file, or a new one full of zeros.
  /// Overwriting existing blocks costs half as much as allocating them with each write.
  Result<std::shared_ptr<SegmentFile>> prepare(uint64_t id, Need need = Need::kNow);
  /// The segment is no longer needed. Keeps its file for reuse, or deletes it if there are enough.
  /// `wanted`: the next segment lacks a file, so one is kept whatever the limit says.
  /// `room`: how many spares fit into the log's share of the disk.
  Status retire(uint64_t id, bool wanted = false, uint64_t room = UINT64_MAX);
  /// Opens a segment that prepare() has made, perhaps in an earlier process.
  static Result<std::shared_ptr<SegmentFile>> open(env::FileSystem& files, const std::string& path);
  /// Extends a file that has lost its unused end. Otherwise the log could grow up to the end of the
  /// file, which recovery takes for a cut in the written part.
  static Status restore_size(SegmentFile& segment);
  static Status open_directly(env::FileSystem& files, SegmentFile& segment);

 private:
  Result<std::shared_ptr<SegmentFile>> make_segment(uint64_t id, Need need);
  /// Writes a header into the file and gives it the segment's name.
  Status name_segment(const std::string& source, uint64_t id);
  Result<std::string> zeroed_file(uint64_t id, Need need);
  Result<std::string> recycled_file();
  std::string path(std::string_view name) const { return directory_ + "/" + std::string(name); }

  env::Environment& env_;
  std::string directory_;
  uint64_t segment_bytes_;
  uint64_t log_id_;
  size_t spares_max_;
  bool direct_ = false;
  std::vector<std::string> spares_;
  EndMarker end_;
  std::shared_ptr<SegmentFile> unmarked_;  ///< It was made, but the marker could not be moved.
};

}  // namespace multiraft::log
