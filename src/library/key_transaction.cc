#include "library/key_transaction.h"

#include "base/assert.h"
#include "base/base64.h"
#include "base/bytes.h"
#include "base/crc32c.h"
#include "kv/append.h"

namespace multiraft::library {
namespace {

constexpr uint8_t kRetryTextVersion = 1;

uint32_t checksum_of(std::string_view bytes) { return crc32c(bytes.substr(sizeof(uint32_t))); }

kv::Compare compare_of(const KeyCondition& condition) {
  using Kind = kv::Compare::Kind;
  switch (condition.kind) {
    case KeyCondition::Kind::kExists:
      return {Kind::kExists, condition.key};
    case KeyCondition::Kind::kAbsent:
      return {Kind::kAbsent, condition.key};
    case KeyCondition::Kind::kRevision:
      return {Kind::kRevision, condition.key, kv::Revision(condition.revision)};
    case KeyCondition::Kind::kCount:
      return kv::count_compare(condition.key, condition.end, condition.count);
    case KeyCondition::Kind::kValue:
      break;
  }
  return {Kind::kValue, condition.key, {}, condition.value};
}

Status check_prefixes(const std::vector<KeyOperation>& operations) {
  for (const KeyOperation& each : operations) {
    if (each.kind != KeyOperation::Kind::kAppend) continue;
    if (each.key.empty() || each.key.size() > kv::kLogPrefixBytesMax) {
      return {StatusCode::kInvalidArgument, "the prefix of an append must have 1 to " +
                                                std::to_string(kv::kLogPrefixBytesMax) + " bytes"};
    }
  }
  return Status::ok();
}

kv::Operation append_of(const KeyOperation& given, LogTails& tails) {
  return {.kind = kv::Operation::Kind::kAppend,
          .key = *tails.insert(kv::log_tail(given.key)).first,
          .value = given.value,
          .ttl_seconds = given.ttl_seconds};
}

std::vector<kv::Operation> operations_of(const std::vector<KeyOperation>& given, LogTails& tails) {
  std::vector<kv::Operation> operations;
  for (const KeyOperation& each : given) {
    const bool is_append = each.kind == KeyOperation::Kind::kAppend;
    operations.push_back(is_append ? append_of(each, tails) : operation_of(each));
  }
  return operations;
}

}  // namespace

kv::Operation operation_of(const KeyOperation& given) {
  MR_ASSERT(given.kind != KeyOperation::Kind::kAppend);
  using Kind = kv::Operation::Kind;
  kv::Operation operation{.kind = Kind::kAdd,
                          .key = given.key,
                          .rule = {.at_least = given.rules.at_least.value_or(INT64_MIN),
                                   .at_most = given.rules.at_most.value_or(INT64_MAX),
                                   .deletes_at_zero = given.rules.delete_at_zero,
                                   .is_max = given.kind == KeyOperation::Kind::kMax}};
  if (given.kind == KeyOperation::Kind::kGet || given.kind == KeyOperation::Kind::kErase) {
    operation.kind = given.kind == KeyOperation::Kind::kGet ? Kind::kGet : Kind::kDelete;
    return operation;
  }
  operation.ttl_seconds = given.ttl_seconds;
  if (given.kind == KeyOperation::Kind::kPut) {
    operation.kind = Kind::kPut;
    operation.value = given.value;
    operation.keeps_ttl = given.keep_ttl;
  } else {
    operation.by = given.by;
    operation.hides_sum = given.omits_sum || operation.rule.is_max;
  }
  return operation;
}

Result<kv::Transaction> transaction_of(const KeyTransaction& given, LogTails& tails) {
  MR_RETURN_IF_ERROR(check_prefixes(given.then));
  MR_RETURN_IF_ERROR(check_prefixes(given.otherwise));
  kv::Transaction transaction{{},
                              operations_of(given.then, tails),
                              operations_of(given.otherwise, tails),
                              given.idempotency_key};
  for (const KeyCondition& each : given.conditions) {
    transaction.compares.push_back(compare_of(each));
  }
  MR_RETURN_IF_ERROR(kv::check_limits(transaction));
  return transaction;
}

void hide_sums(kv::Transaction& transaction) {
  for (kv::Operation& each : transaction.then)
    each.hides_sum = each.kind == kv::Operation::Kind::kAdd;
}

std::string encode_retry_text(const kv::Transaction& commit, uint64_t first_attempt,
                              uint64_t cluster_id) {
  std::string bytes;
  ByteWriter out(bytes);
  out.u32(0);
  out.u8(kRetryTextVersion);
  out.u64(cluster_id);
  out.u64(first_attempt);
  out.bytes(kv::encode_transaction(commit).view());
  out.patch_u32(0, checksum_of(bytes));
  return encode_base64(bytes, Base64::kUrl);
}

std::optional<SavedCommit> decode_retry_text(std::string_view text) {
  const std::string bytes = decode_base64(text).value_or("");
  ByteReader in(bytes);
  const uint32_t checksum = in.u32();
  const uint8_t version = in.u8();
  const uint64_t cluster_id = in.u64();
  const uint64_t first_attempt = in.u64();
  if (in.failed() || version != kRetryTextVersion || checksum != checksum_of(bytes)) {
    return std::nullopt;
  }
  return SavedCommit{cluster_id, first_attempt, SharedBytes::copy_of(in.bytes(in.remaining()))};
}

}  // namespace multiraft::library
