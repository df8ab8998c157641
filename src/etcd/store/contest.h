#pragma once
// Locks and elections are ordinary keys, as in etcd's client library, so both kinds of users can
// compete: each contender puts NAME/LEASE, and the key with the lowest create revision holds.

#include <memory>
#include <string>

#include "etcd/api/rpc.pb.h"

namespace multiraft::etcd {

/// Asks for one key among those of all contenders: the first or the last by its creation.
inline void ask_for_contender(const std::string& name, etcdserverpb::RangeRequest::SortOrder order,
                              etcdserverpb::RangeRequest& range) {
  range.set_key(name + '/');
  range.set_range_end(name + static_cast<char>('/' + 1));
  range.set_sort_target(etcdserverpb::RangeRequest::CREATE);
  range.set_sort_order(order);
  range.set_limit(1);
}

}  // namespace multiraft::etcd
