#pragma once
// Draws the requests of clients and translates each answer into operations of a history.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/prng.h"
#include "env/clock.h"
#include "host/results.h"
#include "kv/kv_engine.h"
#include "linearizability/history.h"
#include "multiraft/types.h"
#include "service/service.h"
#include "settings.h"

namespace multiraft::sim {

/// Keys that expire have no history, because no client asks for their removal. Scans and watchers
/// compare them with the model of their group.
inline constexpr std::string_view kExpiringPrefix = "expiring";

struct Request {
  enum class Kind : uint8_t {
    kRead,
    kScan,  ///< Reads all keys of the group.
    kPut,
    kDelete,
    kCreate,       ///< Writes only if the key does not exist.
    kReplace,      ///< Writes only if the client knows the last write.
    kTransaction,  ///< Writes two keys if the first has a known value.
    kDeleteRange,
    kExpiring,  ///< Writes a key with a time to live.
    kCount,
    kBatch,     ///< Reads, writes and removes several keys, which may be in different ranges.
    kTransfer,  ///< A transaction that reads some keys and replaces them, or only reads all.
    kBooking,   ///< See bookings.h.
  };
  Kind kind = Kind::kRead;
  uint64_t client = 0;
  uint64_t node = 0;
  GroupId group;
  std::string key;
  env::MonotonicTime call;
  LogIndex acknowledged;    ///< Highest acknowledged index at that time.
  std::string command;      ///< Only for writes.
  bool repeatable = false;  ///< It has an idempotency key.
  bool is_routed = false;   ///< For an explicit group: it goes through the router of its node.
  host::ReadMode mode = host::ReadMode::kLinearizable;
  service::ScanQuery span;  ///< Of scans, counts and removals in the sharded keyspace.
  /// One operation for each key that the request touches.
  std::vector<linearizability::Operation> operations;

  bool is_read() const { return kind == Kind::kRead || kind == Kind::kScan; }
};

/// The name of a key in the histories.
std::string history_of(GroupId group, const std::string& key);

/// True if a write that got this error from a router may have been applied.
inline bool leaves_doubt(const service::Error& error) {
  return error.code == StatusCode::kUnknownOutcome || error.code == StatusCode::kInternal ||
         error.code == StatusCode::kIoError || error.code == StatusCode::kCorruption;
}

/// Draws requests at random. Conditions use values that clients were told earlier, so most of them
/// hold unless another request comes in between.
class Requests {
 public:
  /// `keys`: how many there are, "k0" and so on.
  Requests(const Settings& settings, uint64_t keys, Prng& random)
      : settings_(settings), keys_(keys), random_(random) {}

  /// The written values contain `number`, so that no value is written twice.
  Request draw(GroupId group, uint64_t number, bool repeatable = false);
  /// Like draw(), but also scans of any part and direction, counts, removals and batches.
  Request draw_for_keyspace(uint64_t number);
  /// A request for several ranges, of kind 0 to kProbeKinds - 1: a scan of all keys in either
  /// direction, their count, or a batch.
  Request draw_probe(uint64_t kind, uint64_t number);
  static constexpr uint64_t kProbeKinds = 4;
  /// Like draw(), but sometimes a request that removes several keys or writes one that expires.
  Request draw_for_explicit_group(GroupId group, uint64_t number);
  /// A linearizable read in the sharded keyspace.
  Request read_of(const std::string& key);
  /// A client was told that the key has this value.
  void learn(GroupId group, const std::string& key, const std::optional<kv::KvValue>& value);
  /// The write was applied with this outcome.
  void settle(Request& request, const kv::Outcome& outcome);

 private:
  struct Known {
    linearizability::Value value;
    kv::Revision revision;
  };

  Request::Kind draw_kind();
  std::string value_of(char mark, uint64_t number) const;
  linearizability::Operation& add(Request& request, const std::string& key,
                                  linearizability::OpKind kind) const;
  void draw_span(Request& request, linearizability::OpKind kind);
  void draw_batch(Request& request, uint64_t number);
  void draw_transfer(Request& request, uint64_t number);
  void draw_transaction(Request& request, uint64_t number, std::string_view token);

  const Settings& settings_;
  const uint64_t keys_;
  Prng& random_;
  std::map<std::string, Known> known_;  ///< By the key's name in the history.
};

}  // namespace multiraft::sim
