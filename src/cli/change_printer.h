#pragma once
// The output of `feed read`, and of `watch` with checkpoints, and the file with their position.

#include <optional>
#include <span>
#include <string>

#include "backup/feed_reader.h"
#include "cli/copy_journal.h"
#include "cli/position_file.h"
#include "cli/session.h"

namespace multiraft::cli {

inline const OptionSpec kCheckpointOption = {
    "checkpoint", "DURATION", "print a checkpoint at this interval if keys have changed (5s)"};
inline const OptionSpec kPositionOption = {
    "position", "POSITION", "begin after this position, from a checkpoint or a snapshot"};
inline const OptionSpec kPositionFileOption = {
    "position-file", "FILE",
    "begin after the position in this file, and store each checkpoint there"};

/// A position is stored only after the output before it has left this process: a file is synced,
/// and a pipe has been read. A closed pipe ends the process.
class ChangePrinter final : public backup::FeedConsumer {
 public:
  explicit ChangePrinter(Session& session) : session_(session) {}

  /// Reads the three options above, and locks the position file.
  Status open(const Arguments& arguments);
  /// For a feed, after open(): decides whether it has positions between checkpoints.
  Status choose_progress(const Arguments& arguments);
  int64_t checkpoint_ns() const { return checkpoint_ns_; }
  /// Empty if there is none.
  const std::string& first_position() const { return first_position_; }
  /// See backup::FeedOptions.
  std::string former_position() const;
  bool is_in_first_copy() const { return is_in_first_copy_; }

  void note_compact() override;
  Status reset() override;
  Status resume(const std::string& position) override;
  Status take(std::span<const backup::KeyChange> changes) override;
  Status checkpoint(const backup::Checkpoint& checkpoint) override;
  Result<bool> keep_progress(const std::string& position) override;
  Status note_idle(const backup::Checkpoint& checkpoint) override;
  void note_outage(const client_api::Failure& failure) override { session_.report_outage(failure); }

 private:
  enum class Progress : uint8_t { kNever, kIfCompact, kAlways };

  Status store(const std::string& position, bool is_checkpoint);
  void print_change(const backup::KeyChange& change);
  void print(const std::string& line, const json::object& item);
  void flush();

  Session& session_;
  int64_t checkpoint_ns_ = 5 * env::kSecond;
  std::string first_position_;
  std::optional<PositionFile> file_;
  /// Only for an ordinary feed with a position file. A compact one repairs a resumed copy itself.
  std::optional<CopyJournal> journal_;
  Progress progress_ = Progress::kIfCompact;
  std::string resume_notice_;  ///< For the standard error, if the run resumes.
  bool is_in_first_copy_ = false;
  bool is_consumer_stored_ = false;
  bool has_printed_changes_ = false;
  size_t buffered_bytes_ = 0;
};

}  // namespace multiraft::cli
