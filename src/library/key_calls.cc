#include "library/key_calls.h"

#include <algorithm>
#include <string>

#include "base/span.h"

namespace multiraft::library {

Status check_key(std::string_view key) {
  if (kv::valid_key(key)) return Status::ok();
  return {StatusCode::kInvalidArgument, "a key must have 1 byte to 4 KiB"};
}

Status check_value(std::string_view value) {
  if (kv::valid_value(value)) return Status::ok();
  return {StatusCode::kTooLarge, "a value may have at most 8 MiB"};
}

Status check_span(const KeySpan& span) {
  // One byte more than a key: the span of the next page begins just after the last key.
  if (std::max(span.start.size(), span.end.size()) > limits::kKeyBytesMax + 1) {
    return {StatusCode::kInvalidArgument,
            "the start and end of a span may have at most 4 KiB each"};
  }
  if (Span(span).is_empty())
    return {StatusCode::kInvalidArgument, "a span must end after its start"};
  return Status::ok();
}

bool is_temporary(StatusCode code) {
  return code == StatusCode::kUnavailable || code == StatusCode::kUnknownOutcome ||
         code == StatusCode::kOverloaded || code == StatusCode::kNotLeader;
}

kv::Condition condition_for(uint64_t revision) {
  return {revision == 0 ? kv::Condition::Kind::kAbsent : kv::Condition::Kind::kRevision,
          kv::Revision(revision)};
}

host::ReadMode read_mode(Consistency consistency) {
  switch (consistency) {
    case Consistency::kLinearizable:
      return host::ReadMode::kLinearizable;
    case Consistency::kLease:
      return host::ReadMode::kLease;
    case Consistency::kLocal:
      return host::ReadMode::kLocal;
  }
  return host::ReadMode::kLinearizable;
}

Status status_of_code(kv::ResultCode code) {
  switch (code) {
    case kv::ResultCode::kApplied:
    case kv::ResultCode::kNotFound:
      return Status::ok();
    case kv::ResultCode::kConditionFailed:
      return {StatusCode::kConflict, "the key has another revision; nothing was changed"};
    case kv::ResultCode::kOtherRequest:
      return {StatusCode::kInvalidArgument,
              "the idempotency key was used for another request; nothing was changed"};
    case kv::ResultCode::kTooLarge:
      return {StatusCode::kTooLarge, "the transaction reads too much; nothing was changed"};
    default:
      return {StatusCode::kInternal,
              std::string(kv::result_code_name(static_cast<uint64_t>(code)))};
  }
}

}  // namespace multiraft::library
