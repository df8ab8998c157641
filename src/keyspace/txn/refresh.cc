// What a client asks for after its transaction has lost a conflict.

#include <algorithm>
#include <utility>

#include "auth/user_table.h"
#include "keyspace/txn/read_rounds.h"

namespace multiraft::keyspace {
namespace {

service::Refusal refusal_of_refresh(const RangeCaller& ranges, const Caller& caller,
                                    const std::vector<kv::Selector>& selectors) {
  std::vector<auth::Interval> intervals;
  for (const kv::Selector& keys : selectors) {
    const auth::Role role =
        keys.mode == kv::LockMode::kRead ? auth::Role::kReader : auth::Role::kWriter;
    intervals.push_back(keys.is_span()
                            ? auth::Interval{auth::Role::kReader, keys.start, keys.span_end}
                            : auth::Interval::key(role, keys.start));
  }
  if (auto refused =
          service::authorize(caller, {auth::Role::kReader, kFirstRangeGroup, intervals})) {
    return refused;
  }
  // Each range gets a copy of the spans that reach it, so they have the limits of counts.
  kv::Transaction counts;
  for (const kv::Selector& keys : selectors) {
    if (keys.is_span()) counts.compares.push_back(kv::count_compare(keys.start, keys.span_end, 0));
  }
  if (const Status fits = kv::check_limits(counts); !fits) {
    return service::Error{StatusCode::kTooLarge,
                          "the spans have the limits of a transaction's counts: " + fits.message()};
  }
  if (can_read_parts(ranges)) return std::nullopt;
  return service::Error{StatusCode::kUnsupported, "this node serves no refreshes"};
}

/// A user who may only read a span must not keep other readers out of it.
bool may_write_some(const Caller& caller, const kv::Selector& span) {
  const auto may_write = [&](std::string_view key) {
    return span.start <= key && key < span.span_end &&
           !service::authorize(caller, kFirstRangeGroup,
                               auth::Interval::key(auth::Role::kWriter, key));
  };
  return may_write(span.start) ||
         (caller.user != nullptr &&
          std::ranges::any_of(caller.user->grants, may_write, &auth::Grant::prefix));
}

bool fits_a_transaction(const std::vector<kv::SelectedRows>& all) {
  size_t count = 0;
  for (const kv::SelectedRows& rows : all) count += rows.size();
  return count <= 2 * limits::kTransactionItemsMax &&
         std::ranges::all_of(all,
                             [](const auto& rows) { return rows.size() < kv::Selector::kKeysMax; });
}

}  // namespace

void Router::refresh(const Caller& caller, RefreshRequest request, Done<RefreshAnswer> done) {
  if (auto refused = refusal_of_refresh(*ranges_, caller, request.selectors)) {
    return done({{*refused}});
  }
  size_t bytes = 0;
  for (kv::Selector& keys : request.selectors) {
    if (!request.reservation || (keys.is_span() && !may_write_some(caller, keys))) {
      keys.mode = kv::LockMode::kRead;
    }
    bytes += 3 * (sizeof keys + keys.start.size() + keys.span_end.size());
  }
  Result<admission::Charge> memory = caller.account.charge(bytes);
  if (!memory) return done({{service::Error{memory.status().code(), memory.status().message()}}});
  if (request.reservation) {
    request.reservation->age_ms =
        std::min(request.reservation->age_ms, service::Reservation::kAgeMsMax);
  }
  ReadOrder order{caller.account, request.selectors,
                  request.is_consistent ? ReadOrder::Goal::kConsistent : ReadOrder::Goal::kRecent,
                  request.reservation};
  auto respond = [selectors = std::move(request.selectors), memory = std::move(*memory),
                  done = std::move(done)](ReadResult result) mutable {
    if (result.end == ReadResult::End::kError) {
      return done({{result.reply.error()}, std::move(result.reply.range)});
    }
    RefreshAnswer answer{.selectors = std::move(selectors), .is_reserved = result.is_reserved};
    if (!result.rows.empty() && fits_a_transaction(result.rows)) {
      answer.rows = std::move(result.rows);
      answer.is_consistent = result.end == ReadResult::End::kConsistent;
      answer.charges = std::move(result.charges);
      answer.charges.push_back(std::move(memory));
    }
    done({{std::move(answer)}});
  };
  read_ranges(*ranges_, std::move(order), std::move(respond));
}

void Router::release(const Caller& caller, uint64_t reservation,
                     const std::vector<kv::Selector>& selectors, Done<service::Done> done) {
  if (auto refused = refusal_of_refresh(*ranges_, caller, selectors)) return done({{*refused}});
  end_reservation(*ranges_, reservation, kv::claims_of(selectors));
  done({{service::Done()}});
}

}  // namespace multiraft::keyspace
