#include <string_view>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "kv/append.h"
#include "kv/command.h"
#include "kv/command_format.h"
#include "kv/fence_command.h"
#include "kv/pins/pin_command.h"
#include "kv/stored_value.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

/// A command that is both malformed and too large counts as malformed.
ResultCode verdict(bool is_well_formed, bool is_within_limits = true) {
  if (!is_well_formed) return ResultCode::kBadCommand;
  return is_within_limits ? ResultCode::kApplied : ResultCode::kTooLarge;
}

bool decode_compare(ByteReader& in, Compare& out) {
  const uint8_t kind = in.u8();
  out.kind = static_cast<Compare::Kind>(kind);
  out.key = in.bytes(in.u16());
  if (out.kind == Compare::Kind::kRevision) out.revision = Revision(in.u64());
  if (out.kind == Compare::Kind::kValue) out.value = in.bytes(in.u32());
  if (out.is_count()) {
    out.end = in.bytes(in.u16());
    out.count = in.u32();
    if (out.key >= out.end) return false;
  }
  return !in.failed() && !out.key.empty() && kind >= static_cast<uint8_t>(Compare::Kind::kExists) &&
         kind <= static_cast<uint8_t>(Compare::Kind::kCount);
}

bool decode_rule(ByteReader& in, Operation& add) {
  const uint8_t flags = in.u8();
  add.hides_sum = (flags & kHidesSum) != 0;
  add.rule = {.at_least = static_cast<int64_t>(in.u64()),
              .at_most = static_cast<int64_t>(in.u64()),
              .deletes_at_zero = (flags & kDeletesAtZero) != 0,
              .is_max = (flags & kIsMax) != 0};
  return flags <= (kHidesSum | kDeletesAtZero | kIsMax) && add.has_rule() &&
         fault_of_rule(add).empty();
}

bool decode_operation(ByteReader& in, Operation& out) {
  const uint8_t first = in.u8();
  const auto kind = static_cast<uint8_t>(first & ~kContested);
  out.is_contested = kind != first;
  out.keeps_ttl = kind == kPutKeepingTtl;
  out.hides_sum = kind == kAddHidingSum;
  out.kind = out.keeps_ttl                           ? Operation::Kind::kPut
             : out.hides_sum || kind == kAddWithRule ? Operation::Kind::kAdd
                                                     : static_cast<Operation::Kind>(kind);
  out.key = in.bytes(in.u16());
  if (out.has_value()) {
    out.ttl_seconds = in.u32();
    out.value = in.bytes(in.u32());
  } else if (out.kind == Operation::Kind::kAdd) {
    out.ttl_seconds = in.u32();
    out.by = static_cast<int64_t>(in.u64());
  }
  if (kind == kAddWithRule && !decode_rule(in, out)) return false;
  if (out.kind == Operation::Kind::kAppend) {
    return !in.failed() && is_log_tail(out.key) && !out.is_contested;
  }
  if (out.is_contested && out.kind == Operation::Kind::kGet) return false;
  return !in.failed() && !out.key.empty() && kind >= static_cast<uint8_t>(Operation::Kind::kPut) &&
         kind <= kAddWithRule;
}

/// Decodes the fields of commands that begin with flags and the size of a token.
class Decoder {
 public:
  Decoder(std::string_view payload, CommandView& out) : in_(payload), out_(out) {
    in_.u16();  // Version and kind.
    timed_ = in_.u8();
    token_bytes_ = in_.u8();
    // The time is always the last field, and the value ends before it.
    const bool has_stamp = is_stamped(payload);
    const size_t tail_bytes = kTimeBytes + (has_stamp ? kStampBytes : 0);
    if (has_stamp && in_.remaining() < tail_bytes) in_.fail();
    if ((timed_ != kTimed && !has_stamp) || in_.remaining() < tail_bytes) return;
    ByteReader tail(payload.substr(payload.size() - tail_bytes));
    if (has_stamp) out_.stamp = decode_stamp(tail.bytes(kStampBytes));
    out_.time = WallTime(tail.u64());
    in_ = ByteReader(payload.substr(0, payload.size() - tail_bytes));
    in_.u32();
    const bool needs_stamp = token_bytes_ > 0 || out_.kind == CommandKind::kLoad;
    if (has_stamp && !(out_.stamp && out_.time && needs_stamp)) in_.fail();
  }

  ResultCode write();
  ResultCode span();
  ResultCode transaction(CommandKind variant);
  ResultCode expire();
  ResultCode checkpoint() const { return verdict(complete(false)); }
  ResultCode report();
  ResultCode split();
  ResultCode load();
  ResultCode merge_step();
  ResultCode store();

 private:
  void token() { out_.options.token = in_.bytes(token_bytes_); }
  /// True if everything was read, and the time is present exactly if the command needs it. Kinds
  /// that do not call token() must have none.
  bool complete(bool takes_time) const {
    return in_.complete() && timed_ == (takes_time ? kTimed : 0) && (out_.time || !takes_time) &&
           out_.options.token.size() == token_bytes_ && valid_token(out_.options.token);
  }

  ByteReader in_;
  CommandView& out_;
  uint8_t timed_ = 0;
  size_t token_bytes_ = 0;
};

ResultCode Decoder::write() {
  const bool put = out_.kind == CommandKind::kPut;
  WriteOptions& options = out_.options;
  const uint8_t condition = in_.u8();
  const size_t key_bytes = in_.u16();
  options.ttl_seconds = in_.u32();
  options.condition = {static_cast<Condition::Kind>(condition), Revision(in_.u64())};
  token();
  out_.key = in_.bytes(key_bytes);
  if (put) out_.value = in_.bytes(in_.remaining());
  const bool by_revision = options.condition.kind == Condition::Kind::kRevision;
  if (!complete(!options.token.empty() || options.ttl_seconds > 0) || out_.key.empty() ||
      condition > static_cast<uint8_t>(Condition::Kind::kRevision) ||
      (options.condition.revision && !by_revision) || (options.ttl_seconds > 0 && !put)) {
    return ResultCode::kBadCommand;
  }
  // Each command has only one valid encoding.
  return verdict(options != WriteOptions(),
                 valid_key(out_.key) && valid_value(out_.value) && valid_ttl(options.ttl_seconds));
}

/// For kDeleteRange and kClaim. A claim has no token, and at least one key.
ResultCode Decoder::span() {
  const size_t start_bytes = in_.u16();
  const size_t end_bytes = in_.u16();
  const bool claims = out_.kind == CommandKind::kClaim;
  if (!claims) token();
  out_.key = in_.bytes(start_bytes);
  out_.end = in_.bytes(end_bytes);
  if (claims && Span(out_.key, out_.end).is_empty()) return ResultCode::kBadCommand;
  return verdict(complete(!out_.options.token.empty()),
                 start_bytes <= limits::kKeyBytesMax && end_bytes <= limits::kKeyBytesMax);
}

ResultCode Decoder::transaction(CommandKind variant) {
  Transaction& transaction = out_.transaction;
  transaction.clear();
  const size_t compares = in_.u16();
  const size_t then = in_.u16();
  const size_t otherwise = in_.u16();
  token();
  transaction.token = out_.options.token;
  if (compares + then + otherwise > limits::kTransactionItemsMax) return ResultCode::kTooLarge;
  transaction.compares.resize(compares);
  transaction.then.resize(then);
  transaction.otherwise.resize(otherwise);
  for (Compare& compare : transaction.compares) {
    if (!decode_compare(in_, compare)) return ResultCode::kBadCommand;
  }
  for (auto* branch : {&transaction.then, &transaction.otherwise}) {
    for (Operation& operation : *branch) {
      if (!decode_operation(in_, operation)) return ResultCode::kBadCommand;
      operation.is_strict = operation.only_keeps_ttl() &&
                            (variant == kStrictTransaction || variant == kStrictSharingTransaction);
    }
  }
  if (variant_of(transaction) != variant) return ResultCode::kBadCommand;
  return verdict(complete(needs_time(transaction)), check_limits(transaction).is_ok());
}

ResultCode Decoder::expire() {
  out_.expiring.clear();
  const uint32_t count = in_.u32();
  for (uint32_t i = 0; i < count && !in_.failed(); ++i) {
    const WallTime at(in_.u64());
    const std::string_view key = in_.bytes(in_.u16());
    if (!valid_key(key) || !at) return ResultCode::kBadCommand;
    out_.expiring.push_back({at, key});
  }
  return verdict(complete(true));
}

ResultCode Decoder::report() {
  out_.report = {LogIndex(in_.u64()), NodeId(in_.u64()), in_.u64()};
  return verdict(complete(false));
}

ResultCode Decoder::split() {
  SplitRange& split = out_.split;
  split = {};
  split.version = in_.u64();
  split.child.group = GroupId(in_.u64());
  const size_t voters = in_.u16();
  const size_t learners = in_.u16();
  const size_t key_bytes = in_.u16();
  if ((voters + learners) * sizeof(uint64_t) > in_.remaining()) return ResultCode::kBadCommand;
  for (size_t i = 0; i < voters; ++i) split.child.voters.emplace_back(in_.u64());
  for (size_t i = 0; i < learners; ++i) split.child.learners.emplace_back(in_.u64());
  split.key = in_.bytes(key_bytes);
  const bool has_child =
      is_range_group(split.child.group) && voters > 0 && are_members(split.child);
  return verdict(complete(false) && has_child && !split.key.empty(), valid_key(split.key));
}

ResultCode Decoder::load() {
  Load& load = out_.load;
  load = {Revision(in_.u64())};
  const size_t count = in_.u16();
  if (count > limits::kTransactionItemsMax) return ResultCode::kTooLarge;
  for (size_t i = 0; i < count; ++i) {
    const size_t key_bytes = in_.u16();
    const size_t stored_bytes = in_.u32();
    const LoadedRow row{in_.bytes(key_bytes), in_.bytes(stored_bytes)};
    const std::optional<StoredValue> stored = decode_stored(row.stored);
    if (in_.failed() || row.key.empty() || !stored || !stored->revision ||
        stored->revision > load.floor) {
      return ResultCode::kBadCommand;
    }
    if (!valid_key(row.key) || !valid_value(stored->value)) return ResultCode::kTooLarge;
    load.rows.push_back(row);
  }
  if (out_.stamp && in_.remaining() > 0) {
    load.file = in_.u64();
    for (size_t left = in_.u16(); left > 0 && !in_.failed(); --left) {
      const std::string_view start = in_.bytes(in_.u16());
      const std::string_view end = in_.bytes(in_.u16());
      // The seal needs a higher floor.
      if (load.floor >= kLoadFloorMax || Span(start, end).is_empty()) in_.fail();
      load.closes.emplace_back(start, end);
    }
    if (!load.needs_stamp()) return ResultCode::kBadCommand;
  }
  return verdict(complete(false) && load.floor <= kLoadFloorMax);
}

ResultCode Decoder::merge_step() {
  MergeStep& step = out_.merge;
  step = {GroupId(in_.u64()), GroupId(in_.u64()), in_.u64(), in_.u64()};
  const size_t voters = in_.u16();
  for (size_t i = 0; i < voters && !in_.failed(); ++i) step.voters.emplace_back(in_.u64());
  const bool names_two = is_range_group(step.left) && is_range_group(step.right) &&
                         (step.left != step.right || out_.kind == CommandKind::kCancelMerge) &&
                         step.left_version > 0 && step.right_version > 0;
  const bool absorbs = out_.kind == CommandKind::kAbsorb;
  return verdict(complete(false) && names_two && (voters > 0) == absorbs);
}

ResultCode Decoder::store() {
  const uint8_t grows = in_.u8();
  out_.last_term = Term(in_.u64());
  out_.value = in_.bytes(in_.remaining());
  return verdict(complete(false) && grows <= 1);
}

/// A put or delete without options.
ResultCode decode_plain(std::string_view payload, CommandView& out) {
  ByteReader in(payload);
  in.u16();
  out.key = in.bytes(in.u16());
  if (out.kind == CommandKind::kPut) out.value = in.bytes(in.remaining());
  return verdict(in.complete() && !out.key.empty(), valid_key(out.key) && valid_value(out.value));
}

ResultCode view_step(std::string_view payload, CommandView& out) {
  std::optional<Step> step = decode_step(payload);
  if (!step || takes_time(payload) != static_cast<bool>(step->time)) return ResultCode::kBadCommand;
  out.key = {};
  out.value = payload;
  out.options.token = step->token;
  out.transaction = step->part;
  out.time = step->time;
  out.stamp = step->stamp;
  out.step = std::make_shared<const Step>(std::move(*step));
  return ResultCode::kApplied;
}

/// Gives only what the engines read in advance. The applier decodes the rest itself.
ResultCode view_fence(std::string_view payload, CommandView& out) {
  const std::optional<FenceCommand> command = decode_fence_command(payload);
  if (!command) return ResultCode::kBadCommand;
  out.key = {};
  out.value = payload;
  out.transaction.clear();
  for (const FenceWrite& write : command->writes) {
    const auto kind = write.value ? Operation::Kind::kPut : Operation::Kind::kDelete;
    out.transaction.then.push_back({kind, write.key, write.value.value_or("")});
  }
  return ResultCode::kApplied;
}

}  // namespace

ResultCode decode_command(std::string_view payload, CommandView& out) {
  if (payload.size() < 2) return ResultCode::kBadCommand;
  // Check version and kind first, because they define the meaning of all other bytes.
  if (!is_known(payload)) return ResultCode::kUnknownCommand;
  out.options = {};
  out.time = {};
  out.stamp.reset();
  out.value = {};
  out.kind = kind_of(payload);
  switch (out.kind) {
    case CommandKind::kPut:
    case CommandKind::kDelete:
      if (encoded_kind(payload) == out.kind) return decode_plain(payload, out);
      return Decoder(payload, out).write();
    case CommandKind::kDeleteRange:
    case CommandKind::kClaim:
      return Decoder(payload, out).span();
    case CommandKind::kTransaction:
      return Decoder(payload, out).transaction(encoded_kind(payload));
    case CommandKind::kExpire:
      return Decoder(payload, out).expire();
    case CommandKind::kCheckpoint:
      return Decoder(payload, out).checkpoint();
    case CommandKind::kReport:
      return Decoder(payload, out).report();
    case CommandKind::kSplit:
      return Decoder(payload, out).split();
    case CommandKind::kLoad:
      return Decoder(payload, out).load();
    case CommandKind::kStore:
      return Decoder(payload, out).store();
    case CommandKind::kStep:
      return view_step(payload, out);
    case CommandKind::kFence:
      return view_fence(payload, out);
    case CommandKind::kPin:
      out.key = {};
      out.value = payload;
      return decode_pin_command(payload) ? ResultCode::kApplied : ResultCode::kBadCommand;
    case CommandKind::kFreeze:
    case CommandKind::kAbsorb:
    case CommandKind::kCancelMerge:
    case CommandKind::kThaw:
      return Decoder(payload, out).merge_step();
  }
  MR_UNREACHABLE("command kind");
}

}  // namespace multiraft::kv
