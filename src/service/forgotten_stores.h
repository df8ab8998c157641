#pragma once
// A rebuilt registry knows an etcd store only as a group. Creating that store again gives it its
// settings back, if a replica shows that the group holds one.

#include "base/task.h"
#include "service/node_service.h"

namespace multiraft::service {

/// For each wanted store whose group is a store only by the state of its replica on this node,
/// sets StoreRecord::id to that replica. `done` runs on `executor`, which is the caller's.
void find_forgotten_stores(const NodeServiceContext& context, env::Executor& executor,
                           CreateGroups creation, Callback<void(CreateGroups)> done);

bool has_forgotten_stores(const CreateGroups& creation);

}  // namespace multiraft::service
