#pragma once
// Reads a log from its directory. Writes nothing, so it also works on a full or failing disk.

#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "env/file_system.h"
#include "log/group_state.h"
#include "log/segment_scanner.h"
#include "log/writer.h"
#include "multiraft/status.h"

namespace multiraft::log {

/// Compares the results of two recoveries of one log: by reading everything, and by reading
/// footers. Empty if they are equal, else describes the first difference.
std::string difference(const GroupMap& one, const GroupMap& other);

/// The result of a recovery. If there are no segments, the directory has no log yet.
struct RecoveredLog {
  uint64_t log_id = 0;
  ChainPosition chain;          ///< `epoch` is not set.
  uint64_t active_segment = 0;  ///< The segment of the next batch, which may not exist yet.
  uint64_t next_offset = 0;
  uint64_t last_segment = 0;  ///< The segment of the last batch.
  /// Batches in [unmarked_offset, end_offset) of the last segment may not be durable yet.
  uint64_t unmarked_offset = 0;
  uint64_t end_offset = 0;
  uint64_t needed_segment = 0;
  uint64_t torn_bytes = 0;
  std::vector<std::string> spares;
  std::vector<std::string> unfinished;  ///< Files named *.new
  std::vector<uint64_t> obsolete;       ///< Unneeded segments before a gap.
  std::vector<uint64_t> unverified;     ///< Only their footers were read.
};

class Recovery {
 public:
  /// Fills `context` and `groups`, which must outlive this object. Reads up to `full_scan_bytes` of
  /// the newest segments completely, and only the footers of older ones.
  Recovery(env::FileSystem& files, const std::string& directory, uint64_t full_scan_bytes,
           GroupContext& context, GroupMap& groups)
      : files_(files),
        directory_(directory),
        full_scan_bytes_(full_scan_bytes),
        context_(context),
        groups_(groups) {}

  Result<RecoveredLog> run();

 private:
  struct End {
    uint64_t segment = 0;
    uint64_t offset = 0;
  };
  Status list_directory();
  Status open_segments(const std::vector<uint64_t>& ids);
  Status replay();
  uint64_t first_to_scan();
  void note_end(const End& end);
  /// Replays the batches of one segment after the current position. Sets `offset` to their end.
  Status replay_segment(uint64_t id, uint64_t& offset);
  /// False, without effect, if the segment has no valid footer.
  Result<bool> replay_footer(uint64_t id, uint64_t& offset);
  Result<bool> find_footer(uint64_t id, uint64_t& offset, ScannedBatch& batch);
  Result<bool> was_synced(uint64_t id, const BatchHeader& footer) const;
  Status apply_footer(uint64_t id, uint64_t offset, const ScannedBatch& batch);
  bool apply_footer_group(uint64_t id, const FooterGroup& footer);
  /// Moves the current position behind this batch.
  void advance(uint64_t id, uint64_t& offset, const BatchHeader& header);
  Status replay_batch(uint64_t id, uint64_t offset, const ScannedBatch& batch);
  bool replay_record(uint64_t id, uint64_t batch_offset, const RecordView& record);
  void replay_entries(GroupState& group, uint64_t id, uint64_t batch_offset,
                      const RecordView& record);
  /// True if the first batch of the next segment continues this log.
  Result<bool> continues_in(uint64_t id);
  /// Decides what the data after the last valid batch is: leftovers, a torn write, or damage.
  Status judge_tail(const End& end);
  Status judge_batches(uint64_t id, uint64_t from, const End& end);
  /// A crash never shortens a segment. A cut also removes the marks that would prove the damage.
  Status judge_size(uint64_t id, uint64_t from);
  Status damage(const End& end, uint64_t synced_mark);
  /// An error for a batch whose checksums are correct but whose contents are impossible.
  Status contradiction(uint64_t id, uint64_t offset, const std::string& what,
                       std::optional<GroupId> group) const;
  Status check_marks(uint64_t id, uint64_t offset, const BatchHeader& header) const;
  Status finish_groups();
  GroupState& group_of(GroupId id, ReplicaId replica);
  Result<SegmentScanner*> scanner(uint64_t id);

  env::FileSystem& files_;
  const std::string& directory_;
  const uint64_t full_scan_bytes_;
  GroupContext& context_;
  GroupMap& groups_;
  RecoveredLog log_;
  bool any_batch_ = false;
  bool in_footer_ = false;  ///< The last batch was a footer: the segment is complete.
  /// Batches after the newest known sync: sequence, segment, offset.
  std::deque<std::tuple<uint64_t, uint64_t, uint64_t>> unmarked_;
  uint64_t holes_max_ = 0;
  std::unique_ptr<SegmentScanner> scanner_;
  uint64_t scanner_segment_ = 0;
  RecordView record_;
};

}  // namespace multiraft::log
