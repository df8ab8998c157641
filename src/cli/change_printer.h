#pragma once
// The output of `feed read`, and of `watch` with checkpoints, and the file with their position.

#include <memory>
#include <span>
#include <string>

#include "backup/feed_reader.h"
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
  int64_t checkpoint_ns() const { return checkpoint_ns_; }
  /// Empty if there is none.
  const std::string& first_position() const { return first_position_; }

  Status reset() override;
  Status resume(const std::string& position) override;
  Status take(std::span<const backup::KeyChange> changes) override;
  Status checkpoint(const backup::Checkpoint& checkpoint) override;
  void note_outage(const backup::Failure& failure) override { session_.report_outage(failure); }

 private:
  Status read_position_file();
  void print(const std::string& line, const json::object& item);
  void flush();

  Session& session_;
  int64_t checkpoint_ns_ = 5 * env::kSecond;
  std::string first_position_;
  std::string path_;  ///< Of the position file; empty if there is none.
  std::unique_ptr<env::FileLock> lock_;
  size_t buffered_bytes_ = 0;
};

}  // namespace multiraft::cli
