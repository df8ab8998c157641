#pragma once
// A range as its committed log. Consensus is taken for granted here; raft_sim tests it.

#include <array>
#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "kv/command.h"
#include "kv/range_descriptor.h"

namespace multiraft::merge_sim {

inline constexpr size_t kNodes = 3;
inline constexpr size_t kKeys = 4;

inline std::string key_of(size_t key) { return {static_cast<char>('a' + key)}; }

/// For each key the revision of its last write; 0 for keys of other ranges.
using Values = std::array<uint64_t, kKeys>;
/// For each node, which of its replicas of the range is the member.
using Members = std::array<uint64_t, kNodes>;

struct State {
  LogIndex index;
  kv::RangeDescriptor descriptor;
  Values values{};
  Members members{};
  friend bool operator==(const State&, const State&) = default;
};

struct Entry {
  enum class Kind : uint8_t { kWrite, kSplit, kReplaceMember, kMergeStep };
  Kind kind = Kind::kWrite;
  size_t number = 0;  ///< Of the key or the node.
  GroupId child{};
  kv::CommandKind step_kind = kv::CommandKind::kFreeze;
  kv::MergeStep step{};
};

/// True if applying the entry to this state takes over the rows of another range.
bool absorbs(const Entry& entry, const State& state);
/// Applies the entry with the functions that the engines use. `right` is needed if it absorbs(),
/// and `child` gets the upper part if it splits.
void apply_entry(const Entry& entry, State& state, const State* right, State& child);

struct RangeLog {
  std::vector<State> states;  ///< The first one, and the one after each entry.
  std::vector<Entry> entries;
  bool absorbed = false;

  const State& last() const { return states.back(); }
  size_t offset(LogIndex index) const { return index.value - states.front().index.value; }
};

}  // namespace multiraft::merge_sim
