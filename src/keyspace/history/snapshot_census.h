#pragma once
// Asks the leaders of a span which snapshots they pin. Snapshots exist nowhere else. The messages
// (docs/formats/watch.md) need Feature::kListedSnapshots.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/call_operations.h"
#include "base/call_payload.h"
#include "keyspace/history/cut_round.h"
#include "kv/pins/pin.h"

namespace multiraft::keyspace {

/// Their bounds may have 8 KiB each.
inline constexpr size_t kCensusSnapshotsMax = 256;

struct CensusQuery {
  std::string start;
  std::string end;  ///< Empty: the end of the keyspace.
  /// Asks for the first kCensusSnapshotsMax snapshots from this number on, each as one pin that
  /// reaches from its first to its last key.
  uint64_t number = 0;
  bool wants_parts = false;  ///< Asks for the parts of exactly that snapshot instead.
};

struct Census {
  struct Entry {
    kv::Pin pin;
    uint64_t bytes = 0;  ///< Of saved rows. Not for parts.
  };
  RangeReports leaders;        ///< Of the ranges that were looked at.
  std::vector<Entry> entries;  ///< Sorted by number, and parts by key.
};

/// `done` comes once all nodes have responded or failed. Each node asks its own replicas.
void take_census(RangeCaller& ranges, CensusQuery query, Callback<void(Census)> done);

inline bool is_census_query(std::string_view request) {
  return has_operation(request, keys_operation::kCensus);
}
void serve_census(RangeCaller& ranges, const CallPayload& request,
                  Callback<void(Result<CallPayload>)> done);

// -- The decoders return nullopt for malformed bytes.
std::string encode_census_query(const CensusQuery& query);
std::optional<CensusQuery> decode_census_query(std::string_view bytes);
std::string encode_census(const Census& census);
std::optional<Census> decode_census(std::string_view bytes);

}  // namespace multiraft::keyspace
