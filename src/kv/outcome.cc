#include "kv/outcome.h"

#include <absl/container/inlined_vector.h>

#include <array>
#include <string>
#include <utility>
#include <vector>

#include "base/field_codec.h"

namespace multiraft::kv {
namespace {

// Layout: flags u8, revision u64; for a transaction its results follow.
constexpr uint8_t kReplayed = 1;
constexpr uint8_t kSucceeded = 2;

/// The outcome if there is no data, as for most writes.
Outcome plain_outcome(ResultCode code, LogIndex index) {
  Outcome outcome;
  outcome.code = code;
  outcome.revision = Revision(index.value);
  return outcome;
}

bool decode(ByteReader& in, const SharedBytes& data, OperationResult& result) {
  const uint8_t kind = in.u8();
  result.kind = static_cast<Operation::Kind>(kind);
  result.found = in.u8() == 1;
  result.revision = Revision(in.u64());
  result.expires_at = WallTime(in.u64());
  const std::string_view value = in.sized();
  if (in.failed()) return false;
  if (!value.empty()) {
    result.value = data.slice(static_cast<size_t>(value.data() - data.data()), value.size());
  }
  return (result.kind >= Operation::Kind::kPut && result.kind <= Operation::Kind::kAdd) ||
         result.kind == Operation::Kind::kAppend;
}

}  // namespace

std::string_view result_code_name(uint64_t code) {
  static constexpr auto kNames = std::to_array<std::string_view>(
      {"APPLIED", "NOT_FOUND", "BAD_COMMAND", "UNKNOWN_COMMAND", "TOO_LARGE", "CONDITION_FAILED",
       "OTHER_REQUEST", "NOT_IN_RANGE", "STALE_RANGE", "LOCKED", "FENCED", "ENDED", "FORGOTTEN",
       "RESPONSE_DROPPED", "ADD_FAILED", "RESTORING", "WRITE_FENCED", "LOG_BLOCKED",
       "LOG_DIVIDED"});
  static_assert(kNames.size() == static_cast<size_t>(kLastResultCode) + 1);
  return code < kNames.size() ? kNames[code] : "UNKNOWN_CODE";
}

ApplyResult encode_outcome(const Outcome& outcome, LogIndex index) {
  const auto code = static_cast<uint64_t>(outcome.code);
  if (outcome == plain_outcome(outcome.code, index)) return {code, {}};
  // The values may have megabytes, so only the fields between them go through a string.
  constexpr size_t kFieldBytesMax = 24;  // Of the outcome itself, and of each result.
  std::string fields;
  fields.reserve(kFieldBytesMax * (1 + outcome.results.size()));
  ByteWriter out(fields);
  out.u8(static_cast<uint8_t>((outcome.replayed ? kReplayed : 0) |
                              (outcome.succeeded ? kSucceeded : 0)));
  out.u64(outcome.revision.value);
  // With their offsets in `fields`.
  absl::InlinedVector<std::pair<size_t, std::string_view>, 4> values;
  size_t value_bytes = 0;
  for (const OperationResult& result : outcome.results) {
    FieldEncoder{out}(result.kind, result.found, result.revision, result.expires_at,
                      static_cast<uint32_t>(result.value.size()));
    if (!result.value.empty()) values.emplace_back(fields.size(), result.value.view());
    value_bytes += result.value.size();
  }
  const auto interleave = [&](char* to) {
    size_t copied = 0;
    for (const auto& [offset, value] : values) {
      to += fields.copy(to, offset - copied, copied);
      to += value.copy(to, value.size());
      copied = offset;
    }
    fields.copy(to, fields.size() - copied, copied);
  };
  return {code, SharedBytes::make(fields.size() + value_bytes, interleave)};
}

bool has_succeeded(const ApplyResult& result) {
  return !result.data.empty() && (static_cast<uint8_t>(result.data.view()[0]) & kSucceeded) != 0;
}

Result<Outcome> decode_outcome(const ApplyResult& result, LogIndex index) {
  Outcome outcome = plain_outcome(static_cast<ResultCode>(result.code), index);
  if (result.data.empty()) return outcome;
  ByteReader in(result.data.view());
  const uint8_t flags = in.u8();
  outcome.replayed = (flags & kReplayed) != 0;
  outcome.succeeded = (flags & kSucceeded) != 0;
  outcome.revision = Revision(in.u64());
  bool valid = !in.failed();
  while (valid && in.remaining() > 0) {
    valid = decode(in, result.data, outcome.results.emplace_back());
  }
  if (!valid) return Status(StatusCode::kInternal, "the outcome of a command does not decode");
  return outcome;
}

}  // namespace multiraft::kv
