#pragma once
// For tests of the log: a log on a simulated machine, and a model of its expected contents.

#include <cstdint>
#include <limits>
#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "env/sim/sim_environment.h"
#include "log/log.h"
#include "log/testing/killable_env.h"

namespace multiraft::log {

/// The expected contents of one group, in the simplest form.
struct ModelGroup {
  ReplicaId replica;
  raft::HardState hard_state;
  raft::Snapshot log_start;
  std::optional<raft::Snapshot> announced;
  std::map<uint64_t, raft::Entry> entries;

  uint64_t last_index() const {
    return entries.empty() ? log_start.index.value : entries.rbegin()->first;
  }
  friend bool operator==(const ModelGroup&, const ModelGroup&) = default;
};
using Model = std::map<uint64_t, ModelGroup>;

void model_append(ModelGroup& group, const GroupAppend& append);
void model_compact(ModelGroup& group, const raft::Snapshot& log_start);
void model_announce(ModelGroup& group, const raft::Snapshot& snapshot);

Status read_group(GroupLog& group, ModelGroup& read);
/// Reads everything from the log.
Result<Model> read_model(Log& log);
/// Empty if they are equal, else a description of the first difference.
std::string difference(const Model& expected, const Model& actual);

raft::Snapshot snapshot_at(uint64_t index, uint64_t term);
/// Entries [first, first + count) whose data contains index and term.
std::vector<raft::Entry> make_entries(uint64_t first, uint64_t count, uint64_t term,
                                      size_t data_bytes = 40);

/// The same entries with their checksums, which the log requires.
std::vector<raft::Entry> sealed(GroupId group, std::span<const raft::Entry> entries);

/// A log on a machine of its own. If the log is not open or has failed, or the machine has crashed,
/// operations have no effect, so that a scenario can be interrupted anywhere.
class LogHarness {
 public:
  explicit LogHarness(uint64_t seed = 1);
  ~LogHarness();

  /// Used again for reopening.
  LogOptions options;

  Status open();
  /// Like open(), but without reading everything.
  Status open_unchecked();
  /// Loses power: the process ends, and the disk keeps what `mode` leaves of it.
  void crash(env::CrashMode mode, uint64_t seed = 1);
  /// Calls crash() and restarts.
  Status crash_and_open(env::CrashMode mode, uint64_t seed = 1);
  /// Kills the process and restarts on the same running machine: data that was written and not
  /// synced is still visible, and still not durable.
  Status kill_and_open();
  /// The next process is killed after this many disk operations.
  void kill_after(uint64_t operations) { kill_after_ = operations; }
  uint64_t operations() { return process_->kill_switch().operations; }
  void close();

  /// Calls Log::stage() and updates the model. Returns a number for is_durable().
  size_t append(GroupId group, const GroupAppend& append);
  size_t append(uint64_t group, uint64_t first, uint64_t count, uint64_t term,
                size_t data_bytes = 40);
  size_t save_state(uint64_t group, const raft::HardState& state, bool must_sync = true);
  size_t install(uint64_t group, const raft::Snapshot& snapshot);
  void create(uint64_t group, uint64_t replica = 1, const raft::Snapshot& log_start = {});
  void remove(uint64_t group);
  void compact(uint64_t group, uint64_t index);
  void announce(uint64_t group, const raft::Snapshot& snapshot);
  void flush_and_run();
  /// Calls flush() and waits until nothing more happens, including work for idle times.
  void settle();
  bool is_durable(size_t number) const { return number <= durable_; }

  Log& log() { return *log_; }
  GroupLog& group(uint64_t id) { return *log_->group(GroupId(id)); }
  /// Repeats the read until the entries are in memory or the log has failed.
  Result<std::vector<raft::Entry>> read(uint64_t group, uint64_t low, uint64_t high);
  env::SimEnvironment& env() { return *env_; }
  const Status& fatal() const { return fatal_; }
  Model& model() { return model_; }
  bool alive() const;
  /// Compares the log with the model. Empty if they are equal.
  std::string check();
  /// After a crash the log must equal the model after some operation, not earlier than the last one
  /// that was reported durable. Sets the model to that state. Empty, or describes the problem.
  std::string check_prefix();
  /// Empty if the model was in this state at some time since start_history().
  std::string differs_from_history(const Model& state) const;
  /// Records the model after each operation from now on.
  void start_history();
  std::vector<std::string> segment_files();

 private:
  Status compare_with_full_scan();
  Callback<void()> count_durable();
  void note();

  std::unique_ptr<env::SimEnvironment> env_;
  std::unique_ptr<KillableEnvironment> process_;
  std::unique_ptr<env::Executor> owner_;
  std::unique_ptr<Log> log_;
  uint64_t kill_after_ = std::numeric_limits<uint64_t>::max();
  Status fatal_;
  Model model_;
  size_t staged_ = 0;
  size_t durable_ = 0;
  bool keep_history_ = false;
  std::vector<Model> history_;
  size_t durable_history_ = 0;  ///< Position in history_.
};

}  // namespace multiraft::log
