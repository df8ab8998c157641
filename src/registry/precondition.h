#pragma once
// The ETags of users, rules and explicit groups, and the conditions that a change can put on them.
//
// An ETag is a hash of its record. It needs no stored state, so it exists at any cluster version,
// and a registry that was restored or rewound cannot give an old ETag to other contents. Commands
// in the log contain ETags, so their definition must not change (docs/formats/meta.md).

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "auth/user_table.h"
#include "placement/rule.h"
#include "registry/types.h"

namespace multiraft::registry {

class RegistryView;
struct RegistryCommand;

uint64_t etag_of(const auth::User& user);
uint64_t etag_of(const placement::Rule& rule);
/// Covers the settings of a store, and tells a group from an earlier one with its number. Members
/// are left out, because the cluster changes them by itself. Ranges and group 0 have no ETag.
std::optional<uint64_t> etag_of(const GroupRecord& group);

struct Precondition {
  enum class Kind : uint8_t { kNone = 0, kAbsent = 1, kExists = 2, kMatches = 3 };
  Kind kind = Kind::kNone;
  std::vector<uint64_t> etags = {};  ///< For kMatches: the record must have one of them.
  friend bool operator==(const Precondition&, const Precondition&) = default;
};
constexpr Precondition::Kind last_of(Precondition::Kind) { return Precondition::Kind::kMatches; }

template <class Io, MaybeConst<Precondition> T>
void fields(Io& io, T& precondition) {
  io(precondition.kind, precondition.etags);
}

/// Null if the command has no such field, or if its kind is kNone.
const Precondition* precondition_of(const RegistryCommand& command);
void remove_precondition(RegistryCommand& command);

/// Explains why the precondition of the command keeps it from being executed; empty if it does not.
/// A command that would change nothing passes, so that the retry of an applied command succeeds.
std::string unmet_precondition(const RegistryView& view, const RegistryCommand& command);

}  // namespace multiraft::registry
