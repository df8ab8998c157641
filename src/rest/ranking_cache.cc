#include "rest/ranking_cache.h"

#include <utility>

namespace multiraft::rest {

void RankingCache::get(Done done) {
  // Leaders measure their ranges once per second, so this adds little to the age of the numbers.
  constexpr int64_t kLifetimeNs = 500 * env::kMillisecond;
  if (clock_.now() < expires_at_) return done(ranking_);
  waiting_.push_back(std::move(done));
  if (waiting_.size() > 1) return;
  admin_.rank_ranges([self = shared_from_this()](service::RangeRanking ranking) {
    self->ranking_ = std::move(ranking);
    self->expires_at_ = self->clock_.now() + kLifetimeNs;
    for (Done& each : std::exchange(self->waiting_, {})) each(self->ranking_);
  });
}

}  // namespace multiraft::rest
