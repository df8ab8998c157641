#pragma once
// What the registry remembers of deleted explicit groups, so that a group that gets the number of
// an earlier one repeats none of its ETags and fencing tokens. Pure functions.

#include <cstddef>
#include <cstdint>
#include <vector>

#include "base/field_codec.h"
#include "multiraft/types.h"

namespace multiraft::registry {

class RegistryView;
struct GroupRecord;

/// A deleted store whose revision was far ahead of the clock, because an operator chose it.
struct HighStore {
  static constexpr size_t kEncodedBytesMin = 20;
  GroupId group;
  uint32_t port = 0;
  uint64_t revision = 0;  ///< It has issued no higher one.

  friend bool operator==(const HighStore&, const HighStore&) = default;
};

template <class Io, MaybeConst<HighStore> T>
void fields(Io& io, T& store) {
  io(store.group, store.port, store.revision);
}

struct DeletedGroups {
  static constexpr size_t kHighStoresMax = 1'000;

  std::vector<GroupId> numbers;  ///< Ascending. At the limit, the lowest is forgotten.
  /// Any number up to this one may have been used too.
  GroupId forgotten_through;
  // -- No deleted group, or store, has issued a higher revision.
  uint64_t group_revision = 0;
  uint64_t store_revision = 0;
  /// These count only for their own numbers and ports, so that other stores keep short revisions.
  /// At the limit, the oldest goes into `store_revision`.
  std::vector<HighStore> high_stores{};

  friend bool operator==(const DeletedGroups&, const DeletedGroups&) = default;
};

template <class Io, MaybeConst<DeletedGroups> T>
void fields(Io& io, T& deleted) {
  io(deleted.numbers, deleted.forgotten_through, deleted.group_revision, deleted.store_revision,
     deleted.high_stores);
}

/// What to remember after `group` is deleted at this time.
DeletedGroups after_deletion(const RegistryView& view, const GroupRecord& group, uint64_t now_ms);

/// The GroupRecord::floor of a group that is created at this time. It is 0 if no client can have
/// known an earlier group under its number, or an earlier store at its port. For a store, it may
/// exceed StoreSettings::kFirstRevisionMax, and then the store must not be created.
uint64_t floor_of_new_group(const RegistryView& view, const GroupRecord& group, uint64_t now_ms);

}  // namespace multiraft::registry
