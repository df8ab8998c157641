// commit() is in keyspace.cc, with the other ways to send a transaction.

#include "library/transaction_calls.h"

#include <utility>

#include "env/posix/posix_clock.h"

namespace multiraft::library {

Result<TransactionCalls::ClusterFacts> TransactionCalls::facts() const {
  return route<ClusterFacts>(gate_, kReads, [](keyspace::Router& router, auto done) {
    done({{ClusterFacts{router.service().cluster().value, router.time_for_retries_ms()}}});
  });
}

void TransactionCalls::mark_contested(kv::Transaction& transaction) const {
  if (gate_ && gate_->check_process())
    gate_->contested_keys().mark(transaction, env::monotonic_now());
}

Result<Refreshed> TransactionCalls::refresh(keyspace::RefreshRequest request) const {
  TtlClock clock;
  auto answer =
      route<keyspace::RefreshAnswer>(gate_, kReads, [&](keyspace::Router& router, auto done) {
        router.refresh(router.local_caller(), std::move(request),
                       clock.before(router, std::move(done)));
      });
  if (!answer) return answer.status();
  Refreshed refreshed{{}, answer->is_consistent, answer->is_reserved};
  for (size_t i = 0; i < answer->rows.size(); ++i) {
    const kv::Selector& selector = answer->selectors[i];
    std::vector<KeyValue> items;
    for (const kv::SelectedRow& row : answer->rows[i]) {
      items.push_back({selector.is_span() ? row.key : selector.start, std::string(row.value.view()),
                       row.revision.value, clock.left(row.expires_at)});
    }
    const bool has_values = selector.value_bytes_max != 0;
    if (selector.is_span()) {
      refreshed.state.add_span({selector.start, selector.span_end}, std::move(items), has_values);
    } else {
      refreshed.state.add_key(
          selector.start, items.empty() ? std::nullopt : std::optional(std::move(items.front())),
          has_values);
    }
  }
  if (refreshed.state.is_stale()) refreshed.state = {};
  return refreshed;
}

void TransactionCalls::release(uint64_t reservation,
                               const std::vector<kv::Selector>& selectors) const {
  (void)route<service::Done>(gate_, kReads, [&](keyspace::Router& router, auto done) {
    router.release(router.local_caller(), reservation, selectors, std::move(done));
  });
}

}  // namespace multiraft::library
