#include <string_view>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/range_groups.h"
#include "kv/command.h"
#include "kv/command_format.h"
#include "kv/stored_value.h"
#include "kv/txn/step.h"

namespace multiraft::kv {
namespace {

bool decode_compare(ByteReader& in, Compare& out) {
  const uint8_t kind = in.u8();
  out.kind = static_cast<Compare::Kind>(kind);
  out.key = in.bytes(in.u16());
  if (out.kind == Compare::Kind::kRevision) out.revision = Revision(in.u64());
  if (out.kind == Compare::Kind::kValue) out.value = in.bytes(in.u32());
  return !in.failed() && !out.key.empty() && kind >= static_cast<uint8_t>(Compare::Kind::kExists) &&
         kind <= static_cast<uint8_t>(Compare::Kind::kValue);
}

bool decode_operation(ByteReader& in, Operation& out) {
  const uint8_t kind = in.u8();
  out.kind = static_cast<Operation::Kind>(kind);
  out.key = in.bytes(in.u16());
  if (out.kind == Operation::Kind::kPut) {
    out.ttl_seconds = in.u32();
    out.value = in.bytes(in.u32());
  }
  return !in.failed() && !out.key.empty() && kind >= static_cast<uint8_t>(Operation::Kind::kPut) &&
         kind <= static_cast<uint8_t>(Operation::Kind::kGet);
}

/// Decodes the fields of commands that begin with flags and the size of a token.
class Decoder {
 public:
  Decoder(std::string_view payload, CommandView& out) : in_(payload), out_(out) {
    in_.u16();  // Version and kind.
    timed_ = in_.u8();
    token_bytes_ = in_.u8();
    // The time is always the last field, and the value ends before it.
    if (timed_ != kTimed || in_.remaining() < kTimeBytes) return;
    ByteReader tail(payload.substr(payload.size() - kTimeBytes));
    out_.time = WallTime(tail.u64());
    in_ = ByteReader(payload.substr(0, payload.size() - kTimeBytes));
    in_.u32();
  }

  ResultCode write(bool put);
  ResultCode delete_range();
  ResultCode transaction();
  ResultCode expire();
  ResultCode checkpoint();
  ResultCode report();
  ResultCode claim();
  ResultCode split();
  ResultCode load();
  ResultCode merge_step(CommandKind kind);
  ResultCode store();

 private:
  void token() { out_.options.token = in_.bytes(token_bytes_); }
  /// True if everything was read, and the time is present exactly if the command needs it.
  bool complete(bool takes_time) const {
    return in_.complete() && timed_ == (takes_time ? kTimed : 0) && (out_.time || !takes_time) &&
           valid_token(out_.options.token);
  }

  ByteReader in_;
  CommandView& out_;
  uint8_t timed_ = 0;
  size_t token_bytes_ = 0;
};

ResultCode Decoder::write(bool put) {
  out_.kind = put ? CommandKind::kPut : CommandKind::kDelete;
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
  if (options == WriteOptions()) return ResultCode::kBadCommand;
  return valid_key(out_.key) && valid_value(out_.value) && valid_ttl(options.ttl_seconds)
             ? ResultCode::kApplied
             : ResultCode::kTooLarge;
}

ResultCode Decoder::delete_range() {
  out_.kind = CommandKind::kDeleteRange;
  const size_t start_bytes = in_.u16();
  const size_t end_bytes = in_.u16();
  token();
  out_.key = in_.bytes(start_bytes);
  out_.end = in_.bytes(end_bytes);
  if (!complete(!out_.options.token.empty())) return ResultCode::kBadCommand;
  return start_bytes <= limits::kKeyBytesMax && end_bytes <= limits::kKeyBytesMax
             ? ResultCode::kApplied
             : ResultCode::kTooLarge;
}

ResultCode Decoder::transaction() {
  out_.kind = CommandKind::kTransaction;
  Transaction& transaction = out_.transaction;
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
    }
  }
  if (!complete(!transaction.token.empty() || has_ttl(transaction))) {
    return ResultCode::kBadCommand;
  }
  return check_limits(transaction) ? ResultCode::kApplied : ResultCode::kTooLarge;
}

ResultCode Decoder::expire() {
  out_.kind = CommandKind::kExpire;
  const uint32_t count = in_.u32();
  for (uint32_t i = 0; i < count && !in_.failed(); ++i) {
    const WallTime at(in_.u64());
    const std::string_view key = in_.bytes(in_.u16());
    if (!valid_key(key) || !at) return ResultCode::kBadCommand;
    out_.expiring.push_back({at, key});
  }
  return complete(true) && token_bytes_ == 0 ? ResultCode::kApplied : ResultCode::kBadCommand;
}

ResultCode Decoder::checkpoint() {
  out_.kind = CommandKind::kCheckpoint;
  return complete(false) && token_bytes_ == 0 ? ResultCode::kApplied : ResultCode::kBadCommand;
}

ResultCode Decoder::report() {
  out_.kind = CommandKind::kReport;
  out_.report = {LogIndex(in_.u64()), NodeId(in_.u64()), in_.u64()};
  return complete(false) && token_bytes_ == 0 ? ResultCode::kApplied : ResultCode::kBadCommand;
}

ResultCode Decoder::claim() {
  out_.kind = CommandKind::kClaim;
  const size_t start_bytes = in_.u16();
  const size_t end_bytes = in_.u16();
  out_.key = in_.bytes(start_bytes);
  out_.end = in_.bytes(end_bytes);
  if (!complete(false) || token_bytes_ != 0 || (!out_.end.empty() && out_.key >= out_.end)) {
    return ResultCode::kBadCommand;
  }
  return start_bytes <= limits::kKeyBytesMax && end_bytes <= limits::kKeyBytesMax
             ? ResultCode::kApplied
             : ResultCode::kTooLarge;
}

ResultCode Decoder::split() {
  out_.kind = CommandKind::kSplit;
  SplitRange& split = out_.split;
  split.version = in_.u64();
  split.child.group = GroupId(in_.u64());
  const size_t voters = in_.u16();
  const size_t learners = in_.u16();
  const size_t key_bytes = in_.u16();
  if ((voters + learners) * sizeof(uint64_t) > in_.remaining()) return ResultCode::kBadCommand;
  for (size_t i = 0; i < voters; ++i) split.child.voters.emplace_back(in_.u64());
  for (size_t i = 0; i < learners; ++i) split.child.learners.emplace_back(in_.u64());
  split.key = in_.bytes(key_bytes);
  if (!complete(false) || token_bytes_ != 0 || !is_range_group(split.child.group) || voters == 0 ||
      split.key.empty() || !are_members(split.child)) {
    return ResultCode::kBadCommand;
  }
  return valid_key(split.key) ? ResultCode::kApplied : ResultCode::kTooLarge;
}

ResultCode Decoder::load() {
  out_.kind = CommandKind::kLoad;
  Load& load = out_.load;
  load.floor = Revision(in_.u64());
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
  return complete(false) && token_bytes_ == 0 && load.floor <= kLoadFloorMax
             ? ResultCode::kApplied
             : ResultCode::kBadCommand;
}

ResultCode Decoder::merge_step(CommandKind kind) {
  out_.kind = kind;
  MergeStep& step = out_.merge;
  step = {GroupId(in_.u64()), GroupId(in_.u64()), in_.u64(), in_.u64()};
  const size_t voters = in_.u16();
  for (size_t i = 0; i < voters && !in_.failed(); ++i) step.voters.emplace_back(in_.u64());
  const bool names_two = is_range_group(step.left) && is_range_group(step.right) &&
                         (step.left != step.right || kind == CommandKind::kCancelMerge) &&
                         step.left_version > 0 && step.right_version > 0;
  return complete(false) && token_bytes_ == 0 && names_two &&
                 (voters > 0) == (kind == CommandKind::kAbsorb)
             ? ResultCode::kApplied
             : ResultCode::kBadCommand;
}

ResultCode Decoder::store() {
  out_.kind = CommandKind::kStore;
  const uint8_t grows = in_.u8();
  out_.last_term = Term(in_.u64());
  out_.value = in_.bytes(in_.remaining());
  return complete(false) && token_bytes_ == 0 && grows <= 1 ? ResultCode::kApplied
                                                            : ResultCode::kBadCommand;
}

/// Gives only what the engines read in advance. The applier calls decode_step() itself.
ResultCode view_step(std::string_view payload, CommandView& out) {
  std::optional<Step> step = decode_step(payload);
  if (!step || takes_time(payload) != static_cast<bool>(step->time)) return ResultCode::kBadCommand;
  out.kind = CommandKind::kStep;
  out.key = {};
  out.value = payload;
  out.options.token = step->token;
  out.transaction = std::move(step->part);
  out.time = step->time;
  return ResultCode::kApplied;
}

}  // namespace

ResultCode decode_command(std::string_view payload, CommandView& out) {
  if (payload.size() < 2) return ResultCode::kBadCommand;
  // Check version and kind first, because they define the meaning of all other bytes.
  if (!is_known(payload)) return ResultCode::kUnknownCommand;
  out.options = {};
  out.time = {};
  out.value = {};
  const auto kind = static_cast<WireKind>(payload[1]);
  switch (kind) {
    case WireKind::kPut:
    case WireKind::kDelete: {
      const bool put = kind == WireKind::kPut;
      ByteReader in(payload);
      in.u16();
      out.kind = put ? CommandKind::kPut : CommandKind::kDelete;
      out.key = in.bytes(in.u16());
      if (put) out.value = in.bytes(in.remaining());
      if (!in.complete() || out.key.empty()) return ResultCode::kBadCommand;
      if (!valid_key(out.key) || !valid_value(out.value)) return ResultCode::kTooLarge;
      return ResultCode::kApplied;
    }
    case WireKind::kPutWithOptions:
    case WireKind::kDeleteWithOptions:
      return Decoder(payload, out).write(kind == WireKind::kPutWithOptions);
    case WireKind::kDeleteRange:
      return Decoder(payload, out).delete_range();
    case WireKind::kTransaction:
      out.transaction.clear();
      return Decoder(payload, out).transaction();
    case WireKind::kExpire:
      out.expiring.clear();
      return Decoder(payload, out).expire();
    case WireKind::kCheckpoint:
      return Decoder(payload, out).checkpoint();
    case WireKind::kReport:
      return Decoder(payload, out).report();
    case WireKind::kClaim:
      return Decoder(payload, out).claim();
    case WireKind::kSplit:
      out.split = {};
      return Decoder(payload, out).split();
    case WireKind::kLoad:
      out.load = {};
      return Decoder(payload, out).load();
    case WireKind::kStore:
      return Decoder(payload, out).store();
    case WireKind::kStep:
      return view_step(payload, out);
    case WireKind::kFreeze:
    case WireKind::kAbsorb:
    case WireKind::kCancelMerge:
    case WireKind::kThaw:
      return Decoder(payload, out).merge_step(static_cast<CommandKind>(kind));
    case WireKind::kKeepingAbsorb:
      return Decoder(payload, out).merge_step(CommandKind::kAbsorb);
  }
  MR_UNREACHABLE("command kind");
}

}  // namespace multiraft::kv
