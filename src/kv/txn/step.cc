#include "kv/txn/step.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "kv/command_format.h"
#include "kv/range_descriptor.h"

namespace multiraft::kv {
namespace {

constexpr size_t kStepKindOffset = 4;

bool step_takes_time(const Step& step) { return step.takes_locks() || !step.token.empty(); }

bool read_step_flag(ByteReader& in) {
  const uint8_t flag = in.u8();
  if (flag > 1) in.fail();
  return flag == 1;
}

/// A part is encoded as a whole command. Its times to live count from the time of the step.
SharedBytes encode_step_part(const Transaction& part) {
  SharedBytes command = encode_transaction(part);
  return takes_time(command) ? with_time(command, WallTime(1)) : command;
}

bool decode_step_part(std::string_view bytes, Transaction& part) {
  CommandView view;
  // The kind is checked first, so that steps cannot be nested.
  if (kind_of(bytes) != CommandKind::kTransaction ||
      decode_command(bytes, view) != ResultCode::kApplied) {
    return false;
  }
  part = std::move(view.transaction);
  return part.token.empty() && view.time <= WallTime(1);
}

bool is_well_formed(const Step& step) {
  if (!valid_token(step.token) || step.id.home.size() > limits::kKeyBytesMax) return false;
  if (!step.token.empty() && step.kind != Step::Kind::kCommit) return false;
  const bool has_home = !step.id.home.empty();
  switch (step.kind) {
    case Step::Kind::kLock:
      return has_home && !remembering_key(step.part).empty();
    case Step::Kind::kFinish:
      return has_home && step.decision.parts.size() == 1;
    case Step::Kind::kCommit:
      return has_home && decode_outcome({0, SharedBytes::copy_of(step.answer)}, {}).is_ok();
    case Step::Kind::kBegin:
    case Step::Kind::kAbort:
    case Step::Kind::kForget:
      return has_home;
    case Step::Kind::kCut:
    case Step::Kind::kUncut:
      return true;
  }
  return false;
}

void attach_bytes(std::string_view bytes, Outcome& outcome) {
  outcome.results.assign(1, {.value = SharedBytes::copy_of(bytes)});
}

}  // namespace

std::string_view Step::key() const {
  if (kind == Kind::kLock) return remembering_key(part);
  return kind == Kind::kFinish ? decision.parts.front().start : id.home;
}

SharedBytes encode_step(const Step& step) {
  std::string bytes;
  ByteWriter out(bytes);
  out.u8(kCommandVersion);
  out.u8(static_cast<uint8_t>(CommandKind::kStep));
  out.u8(step_takes_time(step) ? kTimed : 0);
  out.u8(static_cast<uint8_t>(step.token.size()));
  out.u8(static_cast<uint8_t>(step.kind));
  out.bytes(step.token);
  out.sized(step.id.home);
  out.u64(step.id.begun.value);
  if (step.takes_locks() || step.kind == Step::Kind::kCut) {
    out.u64(step.coordinator.node.value);
    out.u64(step.coordinator.attempt);
  }
  if (step.takes_locks()) {
    out.u8(step.waits ? 1 : 0);
    out.u32(step.age_ms);
    out.sized(encode_step_part(step.part));
  }
  if (step.kind == Step::Kind::kCommit || step.kind == Step::Kind::kFinish) {
    out.sized(encode_decision(step.decision));
  }
  if (!step.token.empty()) {
    out.u64(step.fingerprint);
    out.sized(step.answer);
  }
  return SharedBytes::copy_of(bytes);
}

std::optional<Step> decode_step(std::string_view payload) {
  if (!step_kind(payload)) return std::nullopt;
  ByteReader in(payload);
  in.u16();
  const bool timed = read_step_flag(in);
  const size_t token_bytes = in.u8();
  Step step;
  step.kind = static_cast<Step::Kind>(in.u8());
  step.token = in.bytes(token_bytes);
  step.id.home = in.sized();
  step.id.begun = Revision(in.u64());
  if (step.takes_locks() || step.kind == Step::Kind::kCut) {
    step.coordinator = {NodeId(in.u64()), in.u64()};
  }
  if (step.takes_locks()) {
    step.waits = read_step_flag(in);
    step.age_ms = in.u32();
    if (!decode_step_part(in.sized(), step.part)) return std::nullopt;
  }
  if (step.kind == Step::Kind::kCommit || step.kind == Step::Kind::kFinish) {
    std::optional<Decision> decision = decode_decision(in.sized());
    if (!decision) return std::nullopt;
    step.decision = std::move(*decision);
  }
  if (!step.token.empty()) {
    step.fingerprint = in.u64();
    step.answer = in.sized();
  }
  if (timed && in.remaining() > 0) step.time = WallTime(in.u64());
  if (!in.complete() || timed != step_takes_time(step) || !is_well_formed(step)) {
    return std::nullopt;
  }
  return step;
}

std::optional<Step::Kind> step_kind(std::string_view payload) {
  if (payload.size() <= kStepKindOffset || kind_of(payload) != CommandKind::kStep ||
      !is_known(payload)) {
    return std::nullopt;
  }
  return static_cast<Step::Kind>(payload[kStepKindOffset]);
}

std::vector<std::string_view> keys_of(const Transaction& transaction) {
  std::vector<std::string_view> keys;
  for (const Compare& compare : transaction.compares) keys.push_back(compare.key);
  for (const Operation& operation : transaction.then) keys.push_back(operation.key);
  for (const Operation& operation : transaction.otherwise) keys.push_back(operation.key);
  std::sort(keys.begin(), keys.end());
  keys.erase(std::unique(keys.begin(), keys.end()), keys.end());
  return keys;
}

std::string encode_decision(const Decision& decision) {
  std::string bytes;
  ByteWriter out(bytes);
  out.u8(decision.succeeded ? 1 : 0);
  for (const TxnPart& part : decision.parts) {
    out.sized(part.start);
    // A single key is written once, so that the parts are no larger than the transaction's keys.
    out.sized(part.end == key_after(part.start) ? std::string_view() : part.end);
    out.u64(part.revision.value);
  }
  return bytes;
}

std::optional<Decision> decode_decision(std::string_view bytes) {
  ByteReader in(bytes);
  Decision decision{read_step_flag(in)};
  while (in.remaining() > 0 && decision.parts.size() < limits::kTransactionItemsMax) {
    TxnPart part{std::string(in.sized()), std::string(in.sized()), Revision(in.u64())};
    const std::string next = key_after(part.start);
    const bool is_span = next < part.end && part.end.size() <= limits::kKeyBytesMax + 1;
    if (!is_span && !part.end.empty()) in.fail();
    if (!valid_key(part.start)) in.fail();
    if (!is_span) part.end = next;
    decision.parts.push_back(std::move(part));
  }
  return in.complete() ? std::optional(std::move(decision)) : std::nullopt;
}

void attach(const Decision& decision, Outcome& outcome) {
  attach_bytes(encode_decision(decision), outcome);
}

std::optional<Decision> decision_of(const Outcome& outcome) {
  if (outcome.results.size() != 1) return std::nullopt;
  return decode_decision(outcome.results.front().value);
}

void attach(const RangeCut& cut, Outcome& outcome) {
  attach_bytes(encode_fields(cut.start, cut.end, cut.range, cut.node, cut.view), outcome);
}

std::optional<RangeCut> cut_of(const Outcome& outcome) {
  if (outcome.results.size() != 1) return std::nullopt;
  const std::string_view bytes = outcome.results.front().value;
  RangeCut cut;
  if (!decode_fields(bytes, cut.start, cut.end, cut.range, cut.node, cut.view)) return std::nullopt;
  return cut;
}

}  // namespace multiraft::kv
