#pragma once
// Keeps native requests away from the rows of etcd stores. The registry knows a store before its
// first command is applied; after a restart its state knows it before the registry does.

#include "base/range_groups.h"
#include "cluster/controller.h"
#include "kv/reader_of.h"
#include "service/service.h"

namespace multiraft::service {

inline Error is_a_store(GroupId group) {
  return {StatusCode::kConflict,
          "group " + to_string(group) +
              " is an etcd store: use an etcd client at the endpoints that GET /v1/groups/" +
              to_string(group) +
              " shows. If it shows none, start its members with -etcd, or create the store again "
              "if the registry was rebuilt"};
}

/// True if the registry here says that the group is a store. A piece of a backup (`is_load`) may
/// enter one that is being restored.
inline bool is_closed_store(const cluster::Controller& controller, GroupId group,
                            bool is_load = false) {
  if (is_range_group(group) || !controller.has_stores()) return false;
  const auto view = controller.view();
  const registry::StoreRecord* store = view->store(group);
  return store != nullptr && !(is_load && store->restoring);
}

/// `permit` is a successful one, of any group but the registry.
inline bool holds_store(const host::ReadPermit& permit) {
  return kv::reader_of(*permit.state_machine)->descriptor().kind ==
         kv::RangeDescriptor::Kind::kStore;
}

}  // namespace multiraft::service
