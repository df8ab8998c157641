#include "keyspace/remote_ranges.h"

#include <algorithm>
#include <utility>

#include "base/feature.h"
#include "kv/range_descriptor.h"
#include "kv/txn/step.h"
#include "service/log_errors.h"

namespace multiraft::keyspace {

std::string_view known_reason(std::string_view name) {
  for (const std::string_view known :
       {service::kRangeMoved, service::kAtLeader, kNoOwner, kCrossRange, kIdempotencyKeyExpired,
        std::string_view("too_stale"), service::kRangeTooLarge, service::kRestoring,
        service::kNoLeader, service::kSnapshotExpired, service::kFenced, service::kWeakReplica,
        service::kStuckLock, service::kLogBlocked, service::kLogDivided}) {
    if (name == known) return known;
  }
  return {};
}

service::Error idempotency_key_expired_error() {
  return {
      StatusCode::kUnknownOutcome,
      "the group cannot tell whether an earlier attempt was applied, because it does not "
      "remember the idempotency keys from the time of the first attempt. This attempt has "
      "changed nothing. Send the write again only if applying it twice is harmless or a condition "
      "prevents that. If this was the first attempt, its Idempotency-Time is too old or ahead of "
      "the cluster's time: take it from the Multiraft-Time header",
      {},
      kIdempotencyKeyExpired};
}

service::Error operation_error(const kv::OperationFailure& failure) {
  using enum kv::OperationFailure::Cause;
  const StatusCode code = failure.cause == kMissingKey    ? StatusCode::kNotFound
                          : failure.cause == kOutOfBounds ? StatusCode::kConflict
                                                          : StatusCode::kInvalidArgument;
  return {code, failure.message(), {}, failure.reason()};
}

SharedBytes transaction_command(const kv::Transaction& transaction, uint32_t cluster_version) {
  if (!has_feature(cluster_version, Feature::kStrictPuts) ||
      (std::ranges::none_of(transaction.then, &kv::Operation::only_keeps_ttl) &&
       std::ranges::none_of(transaction.otherwise, &kv::Operation::only_keeps_ttl))) {
    return kv::encode_transaction(transaction);
  }
  kv::Transaction strict = transaction;
  for (auto* branch : {&strict.then, &strict.otherwise}) {
    for (kv::Operation& each : *branch) each.is_strict = each.only_keeps_ttl();
  }
  return kv::encode_transaction(strict);
}

RangeRequest transaction_request(const kv::Transaction& transaction, SharedBytes command) {
  const std::string_view first = kv::remembering_key(transaction);
  std::string_view lowest = first;
  std::string_view highest = first;
  const auto include = [&](const auto& items) {
    for (const auto& item : items) {
      lowest = std::min(lowest, item.key);
      highest = std::max(highest, item.key);
    }
  };
  include(transaction.compares);
  include(transaction.then);
  include(transaction.otherwise);
  std::string_view end;
  for (const kv::Compare& compare : transaction.compares) end = std::max(end, compare.end);
  return {.kind = RangeRequest::Kind::kTransaction,
          .key = std::string(first),
          .command = std::move(command),
          .token = std::string(transaction.token),
          .lowest_key = std::string(lowest),
          .highest_key = highest < end ? kv::key_before(end) : std::string(highest),
          .writes = transaction.writes()};
}

ClientCommand::ClientCommand(SharedBytes command) : payload_(std::move(command)) {
  // The decoder reads log entries, to which the leader has appended its time.
  if (kv::takes_time(payload_)) payload_ = kv::with_time(payload_, kv::WallTime(1));
  is_valid_ = kv::decode_command(payload_, view_) == kv::ResultCode::kApplied;
}

}  // namespace multiraft::keyspace
