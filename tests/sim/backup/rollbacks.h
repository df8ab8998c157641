#pragma once
// An operator who rolls keys of production back, while applications write to them.

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "judge.h"
#include "scene.h"
#include "tool.h"

namespace multiraft::backup_sim {

/// One rollback, with the commands that end its work. After a command that exits with 0, the keys
/// must be a state that was asked for, and each write that it has removed must be in the restore
/// point that it has named. After any other command, they must be unchanged, complete or fenced.
class Rollback {
 public:
  /// `at_ms` is a time of a cluster whose clock has always been right.
  Rollback(Scene& scene, Judge& judge, uint64_t at_ms);

  /// With `must_succeed`, the command must also be quick. The operator may undo it afterwards.
  void run(bool must_succeed);
  /// Kills, terminates or suspends the command at a random step, and then finishes, undoes or lifts
  /// it as its fence says.
  void run_interrupted();

 private:
  /// The values that the span may have after a command.
  using States = std::vector<Rows>;

  std::string command_line() const;
  /// Runs the command with --yes, or with an operator who takes a while. Judges its result.
  bool run_and_judge(Tool& tool, const std::string& line, const States& wanted);
  void check_state(const std::string& line, const States& wanted, uint64_t began_revision);
  void check_plan(const Tool& tool, size_t earlier_writes);
  void check_removed_writes(const std::string& undo_line);
  void check_not_half_done();
  void check_progress(const Tool& tool, int64_t began_ns);
  /// Continues until the fence is gone.
  void resolve_fence();
  void lift(const registry::FenceRecord& fence);
  void undo(const std::string& undo_line);

  const registry::FenceRecord* fence() const;
  /// The revisions that commands have written since this object was made, or since undo() began.
  std::vector<uint64_t> own_revisions() const;
  Rows values_at(uint64_t revision) const { return values_in(cluster_.keys().at(revision), span_); }
  /// The span before the first of these revisions, or now.
  Rows values_before_changes() const;

  Scene& scene_;
  Judge& judge_;
  Cluster& cluster_;
  const uint64_t at_ms_;
  const std::string prefix_;  ///< Empty: all keys.
  const KeySpan span_;
  States wanted_;
  size_t earlier_writes_ = 0;
  int64_t thinking_ns_ = 0;
  std::optional<int64_t> fenced_ns_;
};

}  // namespace multiraft::backup_sim
