#include "kv/command.h"

#include <algorithm>
#include <cstring>
#include <functional>
#include <iterator>
#include <limits>
#include <string>

#include "base/assert.h"
#include "base/range_groups.h"
#include "kv/command_format.h"
#include "kv/range_descriptor.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

static_assert(limits::kKeyBytesMax <= std::numeric_limits<uint16_t>::max());
static_assert(limits::kIdempotencyKeyBytesMax <= std::numeric_limits<uint8_t>::max());
/// Size of one operation or comparison in a transaction, without key and value.
constexpr size_t kItemBytesMax = 1 + 2 + 4 + 4;
static_assert(limits::kTransactionItemsMax * kItemBytesMax + 1'024 < 64 * limits::kKiB);

/// Writes into a buffer of exactly the right size.
class Writer {
 public:
  Writer(char* out, WireKind kind) : out_(out) {
    u8(kCommandVersion);
    u8(static_cast<uint8_t>(kind));
  }
  void u8(uint8_t v) { raw(&v, sizeof v); }
  void u16(size_t v) { number<uint16_t>(v); }
  void u32(size_t v) { number<uint32_t>(v); }
  void u64(uint64_t v) { raw(&v, sizeof v); }
  void bytes(std::string_view v) {
    if (!v.empty()) raw(v.data(), v.size());
  }

 private:
  template <class T>
  void number(size_t v) {
    const auto narrow = static_cast<T>(v);
    raw(&narrow, sizeof narrow);
  }
  void raw(const void* data, size_t size) {
    std::memcpy(out_, data, size);
    out_ += size;
  }
  char* out_;
};

SharedBytes encode_plain(WireKind kind, std::string_view key, std::string_view value) {
  return SharedBytes::make(kPlainHeaderBytes + key.size() + value.size(), [&](char* data) {
    Writer out(data, kind);
    out.u16(key.size());
    out.bytes(key);
    out.bytes(value);
  });
}

SharedBytes encode_with_options(WireKind kind, std::string_view key, std::string_view value,
                                const WriteOptions& options) {
  MR_ASSERT(valid_token(options.token) && valid_ttl(options.ttl_seconds));
  const bool timed = !options.token.empty() || options.ttl_seconds > 0;
  constexpr size_t kHeaderBytes = 2 + 2 + 1 + 2 + 4 + 8;
  const size_t size = kHeaderBytes + options.token.size() + key.size() + value.size();
  return SharedBytes::make(size, [&](char* data) {
    Writer out(data, kind);
    out.u8(timed ? kTimed : 0);
    out.u8(static_cast<uint8_t>(options.token.size()));
    out.u8(static_cast<uint8_t>(options.condition.kind));
    out.u16(key.size());
    out.u32(options.ttl_seconds);
    out.u64(options.condition.revision.value);
    out.bytes(options.token);
    out.bytes(key);
    out.bytes(value);
  });
}

size_t encoded_size(const Compare& compare) {
  const size_t fixed = 1 + 2 + compare.key.size();
  if (compare.kind == Compare::Kind::kRevision) return fixed + 8;
  return compare.kind == Compare::Kind::kValue ? fixed + 4 + compare.value.size() : fixed;
}

size_t encoded_size(const Operation& operation) {
  const size_t fixed = 1 + 2 + operation.key.size();
  return operation.kind == Operation::Kind::kPut ? fixed + 4 + 4 + operation.value.size() : fixed;
}

void encode(const Compare& compare, Writer& out) {
  out.u8(static_cast<uint8_t>(compare.kind));
  out.u16(compare.key.size());
  out.bytes(compare.key);
  if (compare.kind == Compare::Kind::kRevision) out.u64(compare.revision.value);
  if (compare.kind == Compare::Kind::kValue) {
    out.u32(compare.value.size());
    out.bytes(compare.value);
  }
}

void encode(const Operation& operation, Writer& out) {
  out.u8(static_cast<uint8_t>(operation.kind));
  out.u16(operation.key.size());
  out.bytes(operation.key);
  if (operation.kind != Operation::Kind::kPut) return;
  out.u32(operation.ttl_seconds);
  out.u32(operation.value.size());
  out.bytes(operation.value);
}

bool puts_something(const Transaction& transaction) {
  const auto puts = [](const Operation& o) { return o.kind == Operation::Kind::kPut; };
  return std::any_of(transaction.then.begin(), transaction.then.end(), puts) ||
         std::any_of(transaction.otherwise.begin(), transaction.otherwise.end(), puts);
}

}  // namespace

std::string_view result_code_name(uint64_t code) {
  switch (static_cast<ResultCode>(code)) {
    case ResultCode::kApplied:
      return "APPLIED";
    case ResultCode::kNotFound:
      return "NOT_FOUND";
    case ResultCode::kBadCommand:
      return "BAD_COMMAND";
    case ResultCode::kUnknownCommand:
      return "UNKNOWN_COMMAND";
    case ResultCode::kTooLarge:
      return "TOO_LARGE";
    case ResultCode::kConditionFailed:
      return "CONDITION_FAILED";
    case ResultCode::kOtherRequest:
      return "OTHER_REQUEST";
    case ResultCode::kNotInRange:
      return "NOT_IN_RANGE";
    case ResultCode::kStaleRange:
      return "STALE_RANGE";
    case ResultCode::kLocked:
      return "LOCKED";
    case ResultCode::kFenced:
      return "FENCED";
    case ResultCode::kEnded:
      return "ENDED";
  }
  return "UNKNOWN_CODE";
}

bool has_ttl(const Transaction& transaction) {
  const auto expires = [](const Operation& operation) { return operation.ttl_seconds > 0; };
  return std::any_of(transaction.then.begin(), transaction.then.end(), expires) ||
         std::any_of(transaction.otherwise.begin(), transaction.otherwise.end(), expires);
}

bool are_members(const Offspring& child) {
  const auto ascend = [](const std::vector<ReplicaId>& ids) {
    return std::adjacent_find(ids.begin(), ids.end(), std::greater_equal<>()) == ids.end();
  };
  std::vector<ReplicaId> common;
  std::set_intersection(child.voters.begin(), child.voters.end(), child.learners.begin(),
                        child.learners.end(), std::back_inserter(common));
  return ascend(child.voters) && ascend(child.learners) && common.empty();
}

std::string_view remembering_key(const Transaction& transaction) {
  if (!transaction.compares.empty()) return transaction.compares.front().key;
  if (!transaction.then.empty()) return transaction.then.front().key;
  return transaction.otherwise.empty() ? std::string_view() : transaction.otherwise.front().key;
}

bool Transaction::writes() const {
  const auto writes = [](const Operation& o) { return o.kind != Operation::Kind::kGet; };
  return std::any_of(then.begin(), then.end(), writes) ||
         std::any_of(otherwise.begin(), otherwise.end(), writes);
}

void Transaction::clear() {
  compares.clear();
  then.clear();
  otherwise.clear();
  token = {};
}

Status check_limits(const Transaction& transaction) {
  const auto refuse = [](std::string what) {
    return Status(StatusCode::kInvalidArgument, std::move(what));
  };
  size_t bytes = 0;
  size_t largest = 0;
  const auto add = [&](std::string_view key, std::string_view value) {
    bytes += key.size() + value.size();
    largest = std::max(largest, value.size());
    if (!valid_key(key)) return refuse("a key must have 1 to 4096 bytes");
    return valid_value(value) ? Status::ok() : refuse("a value has more than 8 MiB");
  };
  const size_t items =
      transaction.compares.size() + transaction.then.size() + transaction.otherwise.size();
  if (items > limits::kTransactionItemsMax) {
    return refuse("more than 1024 compares and operations");
  }
  for (const Compare& compare : transaction.compares) {
    MR_RETURN_IF_ERROR(add(compare.key, compare.value));
  }
  for (const auto* branch : {&transaction.then, &transaction.otherwise}) {
    for (const Operation& operation : *branch) {
      MR_RETURN_IF_ERROR(add(operation.key, operation.value));
      if (!valid_ttl(operation.ttl_seconds)) return refuse("a ttl of more than 31536000 seconds");
    }
  }
  if (bytes - largest > limits::kTransactionBytesMax) {
    return refuse("more than 4 MiB of keys and values besides the largest value");
  }
  return Status::ok();
}

SharedBytes encode_put(std::string_view key, std::string_view value, const WriteOptions& options) {
  MR_ASSERT(valid_key(key));
  MR_ASSERT(valid_value(value));
  if (options == WriteOptions()) return encode_plain(WireKind::kPut, key, value);
  return encode_with_options(WireKind::kPutWithOptions, key, value, options);
}

SharedBytes encode_delete(std::string_view key, const WriteOptions& options) {
  MR_ASSERT(valid_key(key));
  MR_ASSERT(options.ttl_seconds == 0);
  if (options == WriteOptions()) return encode_plain(WireKind::kDelete, key, {});
  return encode_with_options(WireKind::kDeleteWithOptions, key, {}, options);
}

SharedBytes encode_delete_range(std::string_view start, std::string_view end,
                                std::string_view token) {
  MR_ASSERT(start.size() <= limits::kKeyBytesMax && end.size() <= limits::kKeyBytesMax);
  MR_ASSERT(valid_token(token));
  const size_t size = 2 + 2 + 2 + 2 + token.size() + start.size() + end.size();
  return SharedBytes::make(size, [&](char* data) {
    Writer out(data, WireKind::kDeleteRange);
    out.u8(token.empty() ? 0 : kTimed);
    out.u8(static_cast<uint8_t>(token.size()));
    out.u16(start.size());
    out.u16(end.size());
    out.bytes(token);
    out.bytes(start);
    out.bytes(end);
  });
}

SharedBytes encode_transaction(const Transaction& transaction) {
  MR_ASSERT(check_limits(transaction) && valid_token(transaction.token));
  size_t size = 2 + 2 + 3 * 2 + transaction.token.size();
  for (const Compare& compare : transaction.compares) size += encoded_size(compare);
  for (const Operation& operation : transaction.then) size += encoded_size(operation);
  for (const Operation& operation : transaction.otherwise) size += encoded_size(operation);
  return SharedBytes::make(size, [&](char* data) {
    Writer out(data, WireKind::kTransaction);
    out.u8(!transaction.token.empty() || has_ttl(transaction) ? kTimed : 0);
    out.u8(static_cast<uint8_t>(transaction.token.size()));
    out.u16(transaction.compares.size());
    out.u16(transaction.then.size());
    out.u16(transaction.otherwise.size());
    out.bytes(transaction.token);
    for (const Compare& compare : transaction.compares) encode(compare, out);
    for (const Operation& operation : transaction.then) encode(operation, out);
    for (const Operation& operation : transaction.otherwise) encode(operation, out);
  });
}

SharedBytes encode_expire(const std::vector<ExpiringKey>& keys) {
  size_t size = 2 + 2 + 4;
  for (const ExpiringKey& expiring : keys) size += 8 + 2 + expiring.key.size();
  return SharedBytes::make(size, [&](char* data) {
    Writer out(data, WireKind::kExpire);
    out.u8(kTimed);
    out.u8(0);
    out.u32(keys.size());
    for (const ExpiringKey& expiring : keys) {
      MR_ASSERT(valid_key(expiring.key) && expiring.at);
      out.u64(expiring.at.value);
      out.u16(expiring.key.size());
      out.bytes(expiring.key);
    }
  });
}

SharedBytes encode_checkpoint() {
  return SharedBytes::make(4, [](char* data) {
    Writer out(data, WireKind::kCheckpoint);
    out.u16(0);
  });
}

SharedBytes encode_report(const StateReport& report) {
  return SharedBytes::make(4 + 3 * sizeof(uint64_t), [&](char* data) {
    Writer out(data, WireKind::kReport);
    out.u16(0);
    out.u64(report.checkpoint.value);
    out.u64(report.node.value);
    out.u64(report.hash);
  });
}

SharedBytes encode_claim(std::string_view start, std::string_view end) {
  MR_ASSERT(start.size() <= limits::kKeyBytesMax && end.size() <= limits::kKeyBytesMax);
  MR_ASSERT(end.empty() || start < end);
  return SharedBytes::make(4 + 2 + 2 + start.size() + end.size(), [&](char* data) {
    Writer out(data, WireKind::kClaim);
    out.u16(0);
    out.u16(start.size());
    out.u16(end.size());
    out.bytes(start);
    out.bytes(end);
  });
}

SharedBytes encode_split(const SplitRange& split) {
  const Offspring& child = split.child;
  MR_ASSERT(valid_key(split.key) && is_range_group(child.group));
  MR_ASSERT(!child.voters.empty() && are_members(child));
  const size_t ids = child.voters.size() + child.learners.size();
  const size_t size = 4 + 2 * 8 + 3 * 2 + ids * sizeof(uint64_t) + split.key.size();
  return SharedBytes::make(size, [&](char* data) {
    Writer out(data, WireKind::kSplit);
    out.u16(0);
    out.u64(split.version);
    out.u64(child.group.value);
    out.u16(child.voters.size());
    out.u16(child.learners.size());
    out.u16(split.key.size());
    for (const ReplicaId id : child.voters) out.u64(id.value);
    for (const ReplicaId id : child.learners) out.u64(id.value);
    out.bytes(split.key);
  });
}

SharedBytes encode_load(const Load& load) {
  MR_ASSERT(load.floor <= kLoadFloorMax && load.rows.size() <= limits::kTransactionItemsMax);
  size_t size = 4 + 8 + 2;
  for (const LoadedRow& row : load.rows) size += 2 + 4 + row.key.size() + row.stored.size();
  return SharedBytes::make(size, [&](char* data) {
    Writer out(data, WireKind::kLoad);
    out.u16(0);
    out.u64(load.floor.value);
    out.u16(load.rows.size());
    for (const LoadedRow& row : load.rows) {
      MR_ASSERT(valid_key(row.key));
      out.u16(row.key.size());
      out.u32(row.stored.size());
      out.bytes(row.key);
      out.bytes(row.stored);
    }
  });
}

SharedBytes encode_merge_step(CommandKind kind, const MergeStep& step) {
  MR_ASSERT(kind >= CommandKind::kFreeze && step.voters.empty() == (kind != CommandKind::kAbsorb));
  const size_t size = 4 + 4 * 8 + 2 + step.voters.size() * sizeof(uint64_t);
  return SharedBytes::make(size, [&](char* data) {
    Writer out(data, static_cast<WireKind>(kind));
    out.u16(0);
    out.u64(step.left.value);
    out.u64(step.right.value);
    out.u64(step.left_version);
    out.u64(step.right_version);
    out.u16(step.voters.size());
    for (const ReplicaId id : step.voters) out.u64(id.value);
  });
}

std::string begin_store_command(bool grows, Term last_term) {
  std::string bytes(4 + 1 + 8, '\0');
  Writer out(bytes.data(), WireKind::kStore);
  out.u16(0);
  out.u8(grows ? 1 : 0);
  out.u64(last_term.value);
  return bytes;
}

bool is_merge_step(std::string_view payload) {
  if (payload.size() < 2) return false;
  const auto kind = static_cast<WireKind>(payload[1]);
  return (kind >= WireKind::kFreeze && kind <= WireKind::kThaw) || kind == WireKind::kKeepingAbsorb;
}

bool is_load(std::string_view payload) {
  return payload.size() > 1 && payload[1] == static_cast<char>(WireKind::kLoad);
}

bool is_split(std::string_view payload) {
  return payload.size() > 1 && payload[1] == static_cast<char>(WireKind::kSplit);
}

bool is_checkpoint(std::string_view payload) {
  return payload.size() > 1 && payload[1] == static_cast<char>(WireKind::kCheckpoint);
}

bool takes_time(std::string_view command) {
  return command.size() > 2 && command[1] > static_cast<char>(WireKind::kDelete) &&
         static_cast<uint8_t>(command[2]) == kTimed;
}

SharedBytes with_time(std::string_view command, WallTime time) {
  MR_ASSERT(takes_time(command));
  return SharedBytes::make(command.size() + kTimeBytes, [&](char* data) {
    std::memcpy(data, command.data(), command.size());
    std::memcpy(data + command.size(), &time.value, kTimeBytes);
  });
}

bool grows(std::string_view payload) {
  if (payload.size() < 2) return false;
  switch (static_cast<WireKind>(payload[1])) {
    case WireKind::kPut:
    case WireKind::kPutWithOptions:
    case WireKind::kLoad:
      return true;
    case WireKind::kStore:
      return payload.size() > 4 && payload[4] != 0;
    case WireKind::kStep: {
      // Whatever releases locks must be accepted, or a full range would stay locked.
      const std::optional<Step> step = decode_step(payload);
      return step && step->takes_locks() && puts_something(step->part);
    }
    case WireKind::kTransaction: {
      CommandView command;
      // It is asked before the leader appends the time.
      const SharedBytes timed =
          takes_time(payload) ? with_time(payload, WallTime(1)) : SharedBytes();
      if (decode_command(timed.empty() ? payload : timed.view(), command) != ResultCode::kApplied)
        return false;
      return puts_something(command.transaction);
    }
    case WireKind::kDelete:
    case WireKind::kDeleteWithOptions:
    case WireKind::kDeleteRange:
    case WireKind::kExpire:
    case WireKind::kCheckpoint:
    case WireKind::kReport:
    case WireKind::kClaim:
    case WireKind::kSplit:
    case WireKind::kFreeze:
    case WireKind::kAbsorb:
    case WireKind::kCancelMerge:
    case WireKind::kThaw:
    case WireKind::kKeepingAbsorb:
      break;
  }
  return false;
}

Status check_known(std::string_view payload) {
  if (payload.size() < 2 || is_known(payload)) return Status::ok();
  return {StatusCode::kUnsupported,
          "a key-value command of version " + std::to_string(static_cast<uint8_t>(payload[0])) +
              " and kind " + std::to_string(static_cast<uint8_t>(payload[1])) +
              " is not known to this program"};
}

uint32_t version_needed(std::string_view payload) {
  // A command that this program does not know must not be proposed.
  if (!check_known(payload)) return std::numeric_limits<uint32_t>::max();
  if (payload.size() > 1 && static_cast<uint8_t>(payload[1]) > kLastKind) return 3;
  return payload.size() > 1 && payload[1] >= static_cast<char>(kFirstOfVersion2) ? 2 : 1;
}

}  // namespace multiraft::kv
