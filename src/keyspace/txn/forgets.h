#pragma once
// Removes the records of finished transactions. No client waits for that, so the records of a range
// are collected for a while, and then share one log entry.

#include <cstdint>
#include <map>
#include <utility>
#include <vector>

#include "base/task.h"
#include "kv/txn/step.h"

namespace multiraft::keyspace {

class RangeCaller;

/// One per router, on its thread.
class Forgets {
 public:
  explicit Forgets(RangeCaller& ranges) : ranges_(ranges) {}

  /// `done` comes in any case. A record that stays is left to the sweeper.
  void add(kv::TxnId id, Task done);

 private:
  struct Record {
    kv::TxnId id;
    Task done;
  };
  void send(std::vector<Record> records);
  void send_singly(std::vector<Record> records);

  RangeCaller& ranges_;
  /// By the time at which they are due, and by range.
  std::map<std::pair<int64_t, GroupId>, std::vector<Record>> waiting_;
};

}  // namespace multiraft::keyspace
