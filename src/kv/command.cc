#include "kv/command.h"

#include <algorithm>
#include <cstring>
#include <functional>
#include <iterator>
#include <limits>
#include <string>

#include "base/assert.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "kv/command_format.h"
#include "kv/fence_command.h"
#include "kv/range_descriptor.h"
#include "kv/refill.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

static_assert(limits::kKeyBytesMax <= std::numeric_limits<uint16_t>::max());
static_assert(limits::kIdempotencyKeyBytesMax <= std::numeric_limits<uint8_t>::max());
/// Size of one operation or comparison in a transaction, without key and value.
constexpr size_t kItemBytesMax = 1 + 2 + 4 + 8 + 17;
static_assert(limits::kTransactionItemsMax * kItemBytesMax + 1'024 < 64 * limits::kKiB);

/// Writes a command into a buffer that is large enough. Without a buffer it only counts the bytes.
class Writer {
 public:
  Writer(char* out, CommandKind kind) : out_(out) {
    u8(kCommandVersion);
    u8(static_cast<uint8_t>(kind));
  }
  /// The two bytes that follow the kind, except in a put or delete without options.
  void flags(bool timed = false, std::string_view token = {}) {
    u8(timed ? kTimed : 0);
    u8(static_cast<uint8_t>(token.size()));
  }
  void u8(uint8_t v) { number(v); }
  void u16(size_t v) { number(static_cast<uint16_t>(v)); }
  void u32(size_t v) { number(static_cast<uint32_t>(v)); }
  void u64(uint64_t v) { number(v); }
  void bytes(std::string_view v) {
    if (out_ != nullptr && !v.empty()) std::memcpy(out_ + size_, v.data(), v.size());
    size_ += v.size();
  }
  size_t size() const { return size_; }

 private:
  template <class T>
  void number(T v) {
    bytes({reinterpret_cast<const char*>(&v), sizeof v});
  }
  char* const out_;
  size_t size_ = 0;
};

/// Calls `write(Writer&)` twice: to learn the size, and then to fill a buffer of that size.
template <class Write>
SharedBytes make_command(CommandKind kind, const Write& write) {
  Writer counter(nullptr, kind);
  write(counter);
  return SharedBytes::make(counter.size(), [&](char* data) {
    Writer out(data, kind);
    write(out);
  });
}

SharedBytes encode_plain(CommandKind kind, std::string_view key, std::string_view value) {
  return make_command(kind, [&](Writer& out) {
    out.u16(key.size());
    out.bytes(key);
    out.bytes(value);
  });
}

SharedBytes encode_with_options(CommandKind kind, std::string_view key, std::string_view value,
                                const WriteOptions& options) {
  MR_ASSERT(valid_token(options.token) && valid_ttl(options.ttl_seconds));
  return make_command(kind, [&](Writer& out) {
    out.flags(!options.token.empty() || options.ttl_seconds > 0, options.token);
    out.u8(static_cast<uint8_t>(options.condition.kind));
    out.u16(key.size());
    out.u32(options.ttl_seconds);
    out.u64(options.condition.revision.value);
    out.bytes(options.token);
    out.bytes(key);
    out.bytes(value);
  });
}

/// For kDeleteRange and kClaim.
SharedBytes encode_span(CommandKind kind, std::string_view start, std::string_view end,
                        std::string_view token) {
  MR_ASSERT(start.size() <= limits::kKeyBytesMax && end.size() <= limits::kKeyBytesMax);
  MR_ASSERT(valid_token(token));
  return make_command(kind, [&](Writer& out) {
    out.flags(!token.empty(), token);
    out.u16(start.size());
    out.u16(end.size());
    out.bytes(token);
    out.bytes(start);
    out.bytes(end);
  });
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
  if (compare.is_count()) {
    out.u16(compare.end.size());
    out.bytes(compare.end);
    out.u32(compare.count);
  }
}

bool is_put_keeping_ttl(const Operation& operation) {
  return operation.kind == Operation::Kind::kPut && operation.keeps_ttl;
}

bool is_add_hiding_sum(const Operation& operation) {
  return operation.kind == Operation::Kind::kAdd && operation.hides_sum;
}

void encode(const Operation& operation, Writer& out) {
  const uint8_t kind = is_put_keeping_ttl(operation)  ? kPutKeepingTtl
                       : operation.has_rule()         ? kAddWithRule
                       : is_add_hiding_sum(operation) ? kAddHidingSum
                                                      : static_cast<uint8_t>(operation.kind);
  out.u8(operation.is_contested ? static_cast<uint8_t>(kind | kContested) : kind);
  out.u16(operation.key.size());
  out.bytes(operation.key);
  if (operation.kind == Operation::Kind::kAdd) {
    out.u32(operation.ttl_seconds);
    out.u64(static_cast<uint64_t>(operation.by));
  }
  if (operation.has_rule()) {
    const CounterRule& rule = operation.rule;
    out.u8(static_cast<uint8_t>((operation.hides_sum ? kHidesSum : 0) |
                                (rule.deletes_at_zero ? kDeletesAtZero : 0) |
                                (rule.is_max ? kIsMax : 0)));
    out.u64(static_cast<uint64_t>(rule.at_least));
    out.u64(static_cast<uint64_t>(rule.at_most));
  }
  if (!operation.has_value()) return;
  out.u32(operation.ttl_seconds);
  out.u32(operation.value.size());
  out.bytes(operation.value);
}

bool any_operation(const Transaction& transaction, bool (*matches)(const Operation&)) {
  return std::ranges::any_of(transaction.then, matches) ||
         std::ranges::any_of(transaction.otherwise, matches);
}

bool puts_something(const Transaction& transaction) {
  return any_operation(transaction, [](const Operation& o) {
    return o.has_value() || o.kind == Operation::Kind::kAdd;
  });
}

/// Calls `ask(const Transaction&)` for a transaction to which the leader has not appended the time
/// yet. A malformed one counts as empty.
template <class Ask>
auto ask_transaction(std::string_view payload, const Ask& ask) {
  CommandView command;
  const SharedBytes timed = takes_time(payload) ? with_time(payload, WallTime(1)) : SharedBytes();
  const ResultCode code = decode_command(timed.empty() ? payload : timed.view(), command);
  if (code != ResultCode::kApplied) command.transaction.clear();
  return std::invoke(ask, command.transaction);
}

}  // namespace

bool needs_time(const Transaction& transaction) {
  return !transaction.token.empty() || any_operation(transaction, [](const Operation& o) {
    return o.ttl_seconds > 0 || o.kind == Operation::Kind::kAppend;
  });
}

CommandKind variant_of(const Transaction& transaction) {
  const auto needs_version_7 = [](const Operation& o) {
    return o.has_rule() || o.is_contested || o.kind == Operation::Kind::kAppend;
  };
  if (any_operation(transaction, needs_version_7)) return kStrictSharingTransaction;
  const bool shares = any_operation(transaction, is_add_hiding_sum);
  if (any_operation(transaction, [](const Operation& o) { return o.is_strict; })) {
    return shares ? kStrictSharingTransaction : kStrictTransaction;
  }
  if (shares) return kSharingTransaction;
  if (transaction.counted_keys() > 0 || any_operation(transaction, is_put_keeping_ttl)) {
    return kExtendedTransaction;
  }
  const auto is_add = [](const Operation& o) { return o.kind == Operation::Kind::kAdd; };
  return any_operation(transaction, is_add) ? kAddingTransaction : CommandKind::kTransaction;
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
  std::string_view contested;
  for (const auto* branch : {&transaction.then, &transaction.otherwise}) {
    for (const Operation& each : *branch) {
      if (each.kind == Operation::Kind::kAppend) return each.key;
      if (each.is_contested && (contested.empty() || each.key < contested)) contested = each.key;
    }
  }
  if (!contested.empty()) return contested;
  if (!transaction.compares.empty()) return transaction.compares.front().key;
  if (!transaction.then.empty()) return transaction.then.front().key;
  return transaction.otherwise.empty() ? std::string_view() : transaction.otherwise.front().key;
}

bool Transaction::writes() const {
  return any_operation(*this, [](const Operation& o) { return o.kind != Operation::Kind::kGet; });
}

size_t Transaction::counted_keys() const {
  size_t keys = 0;
  for (const Compare& compare : compares)
    keys += compare.is_count() ? size_t{compare.count} + 1 : 0;
  return keys;
}

void Transaction::clear() {
  compares.clear();
  then.clear();
  otherwise.clear();
  token = {};
}

SharedBytes encode_put(std::string_view key, std::string_view value, const WriteOptions& options) {
  MR_ASSERT(valid_key(key));
  MR_ASSERT(valid_value(value));
  if (options == WriteOptions()) return encode_plain(CommandKind::kPut, key, value);
  return encode_with_options(kPutWithOptions, key, value, options);
}

SharedBytes encode_delete(std::string_view key, const WriteOptions& options) {
  MR_ASSERT(valid_key(key));
  MR_ASSERT(options.ttl_seconds == 0);
  if (options == WriteOptions()) return encode_plain(CommandKind::kDelete, key, {});
  return encode_with_options(kDeleteWithOptions, key, {}, options);
}

SharedBytes encode_delete_range(std::string_view start, std::string_view end,
                                std::string_view token) {
  return encode_span(CommandKind::kDeleteRange, start, end, token);
}

SharedBytes encode_transaction(const Transaction& transaction) {
  MR_ASSERT(check_limits(transaction) && valid_token(transaction.token));
  const bool timed = needs_time(transaction);
  return make_command(variant_of(transaction), [&](Writer& out) {
    out.flags(timed, transaction.token);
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
  return make_command(CommandKind::kExpire, [&](Writer& out) {
    out.flags(/*timed=*/true);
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
  return make_command(CommandKind::kCheckpoint, [](Writer& out) { out.flags(); });
}

SharedBytes encode_report(const StateReport& report) {
  return make_command(CommandKind::kReport, [&](Writer& out) {
    out.flags();
    out.u64(report.checkpoint.value);
    out.u64(report.node.value);
    out.u64(report.hash);
  });
}

SharedBytes encode_claim(std::string_view start, std::string_view end) {
  MR_ASSERT(!Span(start, end).is_empty());
  return encode_span(CommandKind::kClaim, start, end, {});
}

SharedBytes encode_split(const SplitRange& split) {
  const Offspring& child = split.child;
  MR_ASSERT(valid_key(split.key) && is_range_group(child.group));
  MR_ASSERT(!child.voters.empty() && are_members(child));
  return make_command(CommandKind::kSplit, [&](Writer& out) {
    out.flags();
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
  return make_command(CommandKind::kLoad, [&](Writer& out) {
    out.flags();
    out.u64(load.floor.value);
    out.u16(load.rows.size());
    for (const LoadedRow& row : load.rows) {
      MR_ASSERT(valid_key(row.key));
      out.u16(row.key.size());
      out.u32(row.stored.size());
      out.bytes(row.key);
      out.bytes(row.stored);
    }
    if (!load.needs_stamp()) return;
    out.u64(load.file);
    out.u16(load.closes.size());
    for (const auto& span : load.closes) {
      for (const std::string_view key : {span.first, span.second}) {
        out.u16(key.size());
        out.bytes(key);
      }
    }
  });
}

SharedBytes encode_merge_step(CommandKind kind, const MergeStep& step) {
  MR_ASSERT(kind >= CommandKind::kFreeze && step.voters.empty() == (kind != CommandKind::kAbsorb));
  return make_command(kind, [&](Writer& out) {
    out.flags();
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
  Writer out(bytes.data(), CommandKind::kStore);
  out.flags();
  out.u8(grows ? 1 : 0);
  out.u64(last_term.value);
  return bytes;
}

bool is_merge_step(std::string_view payload) {
  const CommandKind kind = kind_of(payload);
  return kind >= CommandKind::kFreeze && kind <= CommandKind::kThaw;
}

bool is_load(std::string_view payload) { return kind_of(payload) == CommandKind::kLoad; }
bool is_split(std::string_view payload) { return kind_of(payload) == CommandKind::kSplit; }
bool is_checkpoint(std::string_view payload) {
  return kind_of(payload) == CommandKind::kCheckpoint;
}

bool is_extended(std::string_view payload) {
  return encoded_kind(payload) == kExtendedTransaction || encoded_kind(payload) == kExtendedStep ||
         is_sharing(payload) || is_strict(payload);
}

bool is_sharing(std::string_view payload) {
  const CommandKind kind = encoded_kind(payload);
  return kind == kSharingTransaction || kind == kSharingStep || kind == kStrictSharingTransaction ||
         kind == kStrictStep;
}

bool is_strict(std::string_view payload) {
  const CommandKind kind = encoded_kind(payload);
  return kind == kStrictTransaction || kind == kStrictSharingTransaction || kind == kStrictStep;
}

bool has_add(std::string_view payload) {
  return encoded_kind(payload) == kAddingTransaction || encoded_kind(payload) == kAddingStep;
}

bool takes_time(std::string_view command) {
  if (is_stamped(command)) return true;
  return command.size() > 2 && command[1] > static_cast<char>(CommandKind::kDelete) &&
         static_cast<uint8_t>(command[2]) == kTimed;
}

SharedBytes with_time(std::string_view command, WallTime time) {
  MR_ASSERT(takes_time(command));
  return SharedBytes::make(command.size() + kTimeBytes, [&](char* data) {
    std::memcpy(data, command.data(), command.size());
    std::memcpy(data + command.size(), &time.value, kTimeBytes);
  });
}

std::optional<size_t> count_named_keys(std::string_view payload) {
  const CommandKind kind = kind_of(payload);
  if (kind == CommandKind::kDeleteRange) return std::nullopt;
  if (is_fence_write(payload)) {
    return decode_fence_command(payload).value_or(FenceCommand()).writes.size();
  }
  ByteReader in(payload);
  in.u32();  // The version, the kind, the flags and the size of the token.
  if (kind == CommandKind::kTransaction) {
    const size_t items = size_t{in.u16()} + in.u16() + in.u16();
    return items +
           (is_extended(payload) ? ask_transaction(payload, &Transaction::counted_keys) : 0);
  }
  if (kind == CommandKind::kLoad) {
    in.u64();  // The floor of the revisions.
    return in.u16();
  }
  return kind == CommandKind::kExpire ? in.u32() : 1;
}

bool grows(std::string_view payload) {
  switch (kind_of(payload)) {
    case CommandKind::kPut:
      return true;
    case CommandKind::kLoad: {
      // A seal has no rows. It must be accepted, or a full disk would keep the keys closed.
      ByteReader in(payload);
      in.u32();  // The version, the kind, the flags and the size of the token.
      in.u64();  // The floor.
      return in.u16() > 0;
    }
    case CommandKind::kStore:
      return payload.size() > 4 && payload[4] != 0;
    case CommandKind::kStep: {
      // Whatever releases locks must be accepted, or a full range would stay locked.
      if (step_kind(payload) == Step::Kind::kFinish) return false;
      const std::optional<Step> step = decode_step(payload);
      return step && puts_something(step->part);
    }
    case CommandKind::kTransaction:
      return ask_transaction(payload, puts_something);
    case CommandKind::kFence:
      return may_grow(decode_fence_command(payload).value_or(FenceCommand()));
    case CommandKind::kDelete:
    case CommandKind::kDeleteRange:
    case CommandKind::kExpire:
    case CommandKind::kCheckpoint:
    case CommandKind::kReport:
    case CommandKind::kClaim:
    case CommandKind::kSplit:
    case CommandKind::kFreeze:
    case CommandKind::kAbsorb:
    case CommandKind::kCancelMerge:
    case CommandKind::kThaw:
    case CommandKind::kPin:
      break;
  }
  return false;
}

}  // namespace multiraft::kv
