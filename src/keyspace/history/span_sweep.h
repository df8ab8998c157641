#pragma once
// Takes a span through one stage of a cut. The keys of each range pass once, so a range that has
// split or changed its leader is repeated alone, and the others keep their progress.

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "keyspace/history/range_ledger.h"
#include "keyspace/range_caller.h"

namespace multiraft::keyspace {

struct SpanSweep {
  enum class Verdict : uint8_t { kPassed, kOpen, kFailed };
  struct Outcome {
    std::optional<std::string> gap{};  ///< The first key that has not passed.
    bool has_failed = false;           ///< By a verdict.
    /// How long the first round has waited for another node; 0 if none has responded.
    int64_t round_trip_ns = 0;
  };

  service::CutRequest request;  ///< Without its ranges.
  /// Judges some keys of a range whose leader has responded. `first_round` is for the ledger.
  std::function<Verdict(const RangeLedger::Range& range, Span keys, uint64_t first_round)> visit;
  /// service::CutRequest::Range::since for the keys of a range. Only for the check.
  std::function<kv::Revision(const KeySpan& keys)> since = nullptr;
  /// Further rounds begin for so long. Those of a survey also continue while keys pass.
  int64_t repair_ns = 0;
  bool awaits_all_nodes = false;  ///< Otherwise a round ends as soon as all keys have passed.
};

/// `done` comes once, after this returns.
void sweep_span(RangeCaller& ranges, std::shared_ptr<RangeLedger> ledger, SpanSweep sweep,
                Callback<void(SpanSweep::Outcome)> done);
/// Sends one round whose reports are of no interest.
void tell_span(RangeCaller& ranges, RangeLedger& ledger, const service::CutRequest& request);

}  // namespace multiraft::keyspace
