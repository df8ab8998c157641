#pragma once
// Callbacks of clients. They are collected while replicas work and run afterwards, because a
// callback may do anything with the host, even destroy the replica that it was about.

#include <utility>
#include <vector>

#include "base/task.h"
#include "host/results.h"
#include "multiraft/types.h"

namespace multiraft::host {

/// The answers of one worker. On the worker's thread only.
class Answers {
 public:
  struct Write {
    Callback<void(WriteResult)> done;
    WriteResult result;
  };
  struct Read {
    GroupId group;
    ReplicaId replica;
    ReadPermit permit;
    Callback<void(ReadPermit)> done;
  };

  bool empty() const { return writes_.empty() && reads_.empty(); }
  void add(Write write) { writes_.push_back(std::move(write)); }
  void add(Read read) { reads_.push_back(std::move(read)); }

  /// Runs the callbacks collected so far; what they add waits for the next call. Must not be called
  /// from a callback. `update(read)` brings a granted permit up to date just before its use: the
  /// replica may have applied more, or be gone because of an earlier callback.
  template <class Update>
  void run(Update&& update) {
    running_writes_.swap(writes_);
    running_reads_.swap(reads_);
    for (Write& write : running_writes_) write.done(std::move(write.result));
    for (Read& read : running_reads_) {
      if (read.permit.status) update(read);
      read.done(std::move(read.permit));
    }
    running_writes_.clear();
    running_reads_.clear();
  }

 private:
  std::vector<Write> writes_;
  std::vector<Read> reads_;
  // Empty outside of run(); members only so that their memory is reused.
  std::vector<Write> running_writes_;
  std::vector<Read> running_reads_;
};

}  // namespace multiraft::host
