#pragma once
// Reads keys and spans of several ranges without locks, and reserves them (README.md).

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "keyspace/range_caller.h"
#include "service/txn/part_reader.h"

namespace multiraft::keyspace {

struct ReadOrder {
  enum class Goal : uint8_t {
    kGuess,       ///< Any committed state of each range will do.
    kRecent,      ///< Each range is read once.
    kConsistent,  ///< One strictly serializable read.
  };
  admission::Account account;
  std::vector<kv::Selector> selectors;  ///< At least one.
  Goal goal = Goal::kConsistent;
  std::optional<service::Reservation> reservation{};
  /// Unless null, it gets the row of each key that is read, or none, and can end the read with
  /// kRefuted. `is_current` means that the key had this row at some time during the read.
  std::function<bool(size_t selector, const kv::SelectedRows&, bool is_current)> refutes{};
};

struct ReadResult {
  enum class End : uint8_t {
    kConsistent,
    kInconsistent,  ///< That was not asked for, or the keys have changed in every round.
    kRefuted,
    kRefused,  ///< There are no rows. They may be too large, too widely spread, or locked.
    kError,
  };
  End end = End::kError;
  std::vector<kv::SelectedRows> rows{};  ///< After the first two: those of each selector.
  bool is_reserved = false;
  /// The error; otherwise the position and the range of the first selector, if it was read.
  RangeReply reply{};
  std::vector<std::shared_ptr<const MemoryCharge>> charges{};
};

/// False if the service cannot serve the functions below.
bool can_read_parts(const RangeCaller& ranges);

void read_ranges(RangeCaller& ranges, ReadOrder order, Callback<void(ReadResult)> done);
/// Ends a reservation of these joined claims, in the background.
void end_reservation(RangeCaller& ranges, uint64_t id, std::span<const kv::Claim> claims);
/// Finds out whether the range of the key has a majority.
void probe_range(RangeCaller& ranges, const admission::Account& account, std::string key,
                 Callback<void(bool)> done);

}  // namespace multiraft::keyspace
