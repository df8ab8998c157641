#include "service/txn/queued_command.h"

#include <utility>

#include "kv/range_descriptor.h"
#include "kv/txn/txn_table.h"

namespace multiraft::service {
namespace {

void describe_step(kv::Step step, QueuedCommand& command) {
  command.kind = kv::CommandKind::kStep;
  command.may_wait = step.waits;
  command.coordinator = step.coordinator.node;
  command.age_ms = step.age_ms;
  command.claims = kv::claims_of(step.part);
  if (!step.takes_locks()) return;
  const bool begins = step.kind == kv::Step::Kind::kBegin;
  command.lock_bytes = kv::holder_memory(step.id) + (begins ? kv::record_memory(step.id) : 0);
  for (const kv::Claim& key : kv::key_claims_of(step.part)) {
    command.lock_bytes += kv::lock_memory(key.start);
  }
  for (kv::Claim& claim : command.claims) {
    if (claim.is_span()) command.lock_bytes += kv::span_memory(claim, step.id);
    if (!step.shares) claim.mode = kv::LockMode::kWrite;
  }
  if (!begins) command.id = std::move(step.id);
  if (step.fails_early) command.compares = std::move(step.part.compares);
}

}  // namespace

QueuedCommand::QueuedCommand(SharedBytes its_bytes) : bytes(std::move(its_bytes)) {
  if (std::optional<kv::Step> step = kv::decode_step(bytes)) {
    describe_step(std::move(*step), *this);
    return;
  }
  if (kv::takes_time(bytes)) entry = kv::with_time(bytes, kv::WallTime(1));
  kv::CommandView view;
  if (kv::decode_command(entry.empty() ? bytes : entry, view) != kv::ResultCode::kApplied) return;
  kind = view.kind;
  if (kind == kv::CommandKind::kDeleteRange) {
    const std::string_view end = kv::closed_end(view.end);
    if (view.key < end) claims.push_back({view.key, end});
  } else if (kind == kv::CommandKind::kTransaction) {
    claims = kv::claims_of(view.transaction);
    const bool is_recordable = view.options.token.empty() || view.stamp;
    if (view.transaction.otherwise.empty() && is_recordable) {
      compares = std::move(view.transaction.compares);
    }
  } else {
    if (!view.key.empty()) claims.push_back({view.key});
    for (const kv::LoadedRow& row : view.load.rows) claims.push_back({row.key});
    for (const kv::ExpiringKey& expiring : view.expiring) claims.push_back({expiring.key});
    claims = kv::joined(std::move(claims));
  }
}

std::optional<SharedBytes> QueuedCommand::as_rejection() const {
  kv::CommandView view;
  if (kv::decode_command(entry, view) != kv::ResultCode::kApplied || !view.stamp) {
    return std::nullopt;
  }
  return kv::encode_step({.kind = kv::Step::Kind::kReject,
                          .id = {std::string(kv::remembering_key(view.transaction)), {}},
                          .token = view.options.token,
                          .fingerprint = kv::fingerprint_of(bytes),
                          .stamp = view.stamp});
}

}  // namespace multiraft::service
