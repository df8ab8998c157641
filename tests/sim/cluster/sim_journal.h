#pragma once
// Stores the states of all groups of a simulated engine in one file, as RocksDB does without its
// own log: applied changes stay in memory until a flush writes them for all groups at once. A crash
// returns every group to the last flush that it survived.

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "env/file_system.h"
#include "multiraft/status.h"
#include "multiraft/types.h"

namespace multiraft::sim {

class SimJournal {
 public:
  struct Entry {
    LogIndex index;
    Term term;
    std::string data;  ///< A command, or a chunk of a snapshot.
  };
  /// What one step changed in a group, and the position that the group reached with it.
  struct Change {
    /// kSplit: a command that moved a part of the group away. kBorn: a replica made by a split. Its
    /// first entry is its id and that command, the others are chunks of its first state.
    enum class Kind : uint8_t { kCommands, kState, kRemoved, kSplit, kBorn };
    Kind kind = Kind::kCommands;
    LogIndex index;
    Term term;
    std::vector<Entry> entries;
  };

  /// `fs` must outlive the journal. The constructor reads nothing. `born`: see SimEngineOptions.
  SimJournal(env::FileSystem& fs, std::string directory, std::function<void()> born);

  /// Reads the file. Later calls do nothing. Returns kCorruption if a damaged record is followed by
  /// others; the last record may be incomplete after a crash, which is no error.
  Status open();
  /// All changes since the group's state began, oldest first. Those of earlier processes are
  /// included if they were flushed.
  const std::vector<Change>& changes(GroupId group) { return groups_[group].changes; }
  std::vector<GroupId> groups() const;

  void add(GroupId group, Change change);
  /// When this returns ok, everything added so far is durable.
  Status flush();
  /// Adds a new state and flushes. If the disk is full, the group keeps its earlier changes
  /// instead.
  Status install(GroupId group, Change state);
  uint64_t unflushed() const { return unflushed_; }
  LogIndex durable_index(GroupId group) const;

 private:
  struct Group {
    std::vector<Change> changes;
    size_t flushed = 0;  ///< Index of the first flushed change.
    LogIndex durable_index;
  };
  Status read(const std::string& bytes);
  void replay(std::string_view record);

  env::FileSystem& fs_;
  const std::string directory_;
  const std::function<void()> born_;
  std::unique_ptr<env::File> file_;
  uint64_t size_ = 0;
  std::map<GroupId, Group> groups_;
  uint64_t unflushed_ = 0;
};

}  // namespace multiraft::sim
