#pragma once
// The keys of explicit groups, from any node. The rules are those of the router (router.h).

#include <string>
#include <string_view>

#include "admission/caller.h"
#include "base/task.h"
#include "kv/command.h"
#include "service/service.h"

namespace multiraft::keyspace {

class RangeCaller;

/// Part of a Router. `group` is neither 0 nor a range.
class GroupRouter {
 public:
  template <class T>
  using Done = Callback<void(service::Reply<T>)>;

  explicit GroupRouter(RangeCaller& ranges) : ranges_(ranges) {}

  /// `command` is a put or a delete of `key`.
  void write(const Caller& caller, GroupId group, std::string_view key, SharedBytes command,
             Done<service::WriteAnswer> done);
  void read(const Caller& caller, GroupId group, std::string key,
            const service::ReadOptions& options, Done<service::ReadAnswer> done);
  void scan(const Caller& caller, GroupId group, service::ScanQuery query,
            const service::ReadOptions& options, Done<service::ScanAnswer> done);
  /// Deletes the keys in [start, end) atomically. An empty `end` is the end of the keys.
  void erase(const Caller& caller, GroupId group, std::string start, std::string end,
             std::string token, Done<service::WriteAnswer> done);
  void transact(const Caller& caller, GroupId group, const kv::Transaction& transaction,
                Done<service::WriteAnswer> done);

 private:
  RangeCaller& ranges_;
};

}  // namespace multiraft::keyspace
