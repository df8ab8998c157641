#include "keyspace/history/ledger_cache.h"

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "base/small_limits.h"
#include "keyspace/history/cut_round.h"
#include "keyspace/history/range_ledger.h"

namespace multiraft::keyspace {
namespace {

constexpr size_t kIncrementalRangesMin = 32;
constexpr size_t kIncrementalShareMin = 8;
constexpr size_t kKeptLedgersMax = 8;
constexpr int64_t kLedgerLifeNs = 60 * env::kSecond;

}  // namespace

std::shared_ptr<RangeLedger> LedgerCache::take(const std::string& start, const std::string& end,
                                               uint64_t feed) {
  const auto found = std::ranges::find_if(kept_, [&](const Kept& each) {
    const RangeLedger& ledger = *each.ledger;
    return ledger.feed() == feed && ledger.keys().start == start && ledger.keys().end == end;
  });
  if (found != kept_.end()) {
    std::shared_ptr<RangeLedger> ledger = std::move(found->ledger);
    kept_.erase(found);
    return ledger;
  }
  const service::RangeDirectory& directory = ranges_.service.ranges();
  const std::vector<service::KeyRange> own = ranges_of_span(directory, start, end);
  const bool is_incremental =
      has_feature(ranges_.peers.cluster_version(), Feature::kIncrementalCuts) &&
      own.size() >= limit_of("ranges of an incremental cut", kIncrementalRangesMin) &&
      own.size() >= directory.count() / kIncrementalShareMin;
  auto ledger = std::make_shared<RangeLedger>(KeySpan{start, end}, feed, is_incremental);
  for (size_t i = 0; is_incremental && i < own.size(); ++i) {
    for (const service::MemberAddress& member : ranges_.service.members_of(own[i].id)) {
      ledger->add_node(member.node);
    }
  }
  return ledger;
}

void LedgerCache::give_back(std::shared_ptr<RangeLedger> ledger) {
  if (!ledger->is_incremental() || ranges_.is_stopped()) return;
  if (kept_.size() == kKeptLedgersMax) kept_.erase(kept_.begin());
  const size_t bytes = ledger->memory_bytes();
  const MemoryBudget& budget = *ranges_.budget;
  if (budget.used() + bytes > budget.total() - budget.total() / 8) return;
  if (auto charge = MemoryCharge::take(ranges_.budget, bytes)) {
    kept_.push_back({std::move(ledger), std::move(charge), ranges_.clock.now()});
    expire_later();
  }
}

void LedgerCache::expire_later() {
  if (kept_.empty() || std::exchange(will_expire_, true)) return;
  ranges_.later(kept_.front().since + kLedgerLifeNs - ranges_.clock.now(), [this] {
    will_expire_ = false;
    std::erase_if(kept_, [this](const Kept& each) {
      return ranges_.is_stopped() || ranges_.clock.now() - each.since >= kLedgerLifeNs;
    });
    expire_later();
  });
}

}  // namespace multiraft::keyspace
