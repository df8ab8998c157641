#pragma once
// What a group itself knows about an unfinished restore (docs/adr/0052-recorded-restores.md).

#include <cstdint>
#include <string>
#include <string_view>

#include "base/span.h"
#include "kv/types.h"

namespace multiraft::kv {

struct CommandView;
struct RangeDescriptor;

/// Part of the descriptor, so it is replicated and follows the keys through splits and merges.
/// An empty end of a span is the end of the keyspace.
struct RestoreMark {
  /// The floor of the load that has closed the keys [start, end) to clients. 0: none are closed.
  Revision run{};
  std::string start{};
  std::string end{};
  /// In a group that is going to be a store: the Load::file whose rows it accepts, or 0.
  uint64_t file = 0;

  bool empty() const { return !run && file == 0; }
  bool closes_key(std::string_view key) const { return run && span_of(*this).contains(key); }
  /// True if any of the keys [first, behind) is closed.
  bool closes_span(std::string_view first, std::string_view behind) const {
    return run && span_of(*this).meets({first, behind});
  }
  /// True if a client's command reads, writes or locks a closed key.
  bool closes(const CommandView& command) const;

  /// The mark for a range with these boundaries.
  RestoreMark within(std::string_view first, std::string_view behind) const;
  /// Also closes the keys of `other`, and those between the two spans.
  void extend(const RestoreMark& other);

  friend bool operator==(const RestoreMark&, const RestoreMark&) = default;
};

/// True for a load that ends the runs below its floor: it is stamped and has nothing but a floor.
bool is_seal(const CommandView& load);
/// Closes the keys that the load names, instead of those that were closed before.
void close_keys(const CommandView& load, RangeDescriptor& descriptor);
/// Ties the group to this file. Returns false if it is tied to another, or cannot become a store.
bool bind_to_file(uint64_t file, RangeDescriptor& descriptor);

}  // namespace multiraft::kv
