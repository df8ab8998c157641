#include "keyspace/txn/forgets.h"

#include "base/feature.h"
#include "keyspace/txn/ending.h"

namespace multiraft::keyspace {
namespace {

/// A record waits for one to two of these intervals. Forgetting it voids all earlier tickets of its
/// range, so the transactions that have them get this much time to commit. All ranges are due at
/// the same moments, where their entries share one sync of the log.
constexpr int64_t kForgetEveryNs = 100 * env::kMillisecond;

}  // namespace

void Forgets::add(kv::TxnId id, Task done) {
  const int64_t now_ns = ranges_.clock.now().ns;
  const std::pair batch(now_ns - now_ns % kForgetEveryNs + 2 * kForgetEveryNs,
                        ranges_.service.ranges().find(id.home).value_or(service::KeyRange()).id);
  std::vector<Record>& records = waiting_[batch];
  records.push_back({std::move(id), std::move(done)});
  if (records.size() > 1) return;
  ranges_.later(batch.first - now_ns, [this, batch] {
    auto due = waiting_.extract(batch);
    std::vector<Record> some;
    for (Record& record : due.mapped()) {
      if (some.size() > kv::Step::kMoreIdsMax) send(std::exchange(some, {}));
      some.push_back(std::move(record));
    }
    send(std::move(some));
  });
}

void Forgets::send(std::vector<Record> records) {
  // The sweeper also ends the transactions of a cluster that is still at an old version.
  if (records.size() == 1 ||
      !has_feature(ranges_.peers.cluster_version(), Feature::kShortCommits)) {
    return send_singly(std::move(records));
  }
  kv::Step step{.kind = kv::Step::Kind::kForget, .id = records.front().id};
  for (size_t i = 1; i < records.size(); ++i) step.more_ids.push_back(records[i].id);
  send_step(ranges_, ranges_.accounts->background(), step.key(), kv::encode_step(step),
            [this, records = std::move(records)](const RangeReply& reply) mutable {
              // The range may have split between them.
              if (!reply.is_ok()) return send_singly(std::move(records));
              for (Record& record : records) record.done();
            });
}

void Forgets::send_singly(std::vector<Record> records) {
  for (Record& record : records) {
    deliver_step(ranges_, {.kind = kv::Step::Kind::kForget, .id = std::move(record.id)},
                 [done = std::move(record.done)](const RangeReply&) mutable { done(); });
  }
}

}  // namespace multiraft::keyspace
