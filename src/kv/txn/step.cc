#include "kv/txn/step.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "base/field_codec.h"
#include "kv/append.h"
#include "kv/command_format.h"
#include "kv/range_descriptor.h"

namespace multiraft::kv {
namespace {

constexpr size_t kStepKindOffset = 4;
/// More than the fields of fixed size in a step, or in a part of a decision.
constexpr size_t kFixedStepBytes = 128;
constexpr size_t kFixedPartBytes = 24;

bool is_one_key(std::string_view start, std::string_view end) {
  return end.size() == start.size() + 1 && end.back() == '\0' && end.starts_with(start);
}

bool step_takes_time(const Step& step) { return step.takes_locks() || !step.token.empty(); }

bool has_decision(const Step& step) {
  return step.kind == Step::Kind::kCommit || step.kind == Step::Kind::kFinish ||
         step.kind == Step::Kind::kDecide;
}

CommandKind step_variant(const Step& step, std::string_view part) {
  if (is_strict(part)) return kStrictStep;
  if (step.shares || is_sharing(part) || step.kind == Step::Kind::kReject) return kSharingStep;
  if (is_extended(part) || step.id.has_ticket() || !step.more_ids.empty()) return kExtendedStep;
  return has_add(part) ? kAddingStep : CommandKind::kStep;
}

/// The fields after the token. `part` and `decision` are the encodings of these two members.
template <class Io, MaybeConst<Step> T>
void step_fields(Io& io, T& step, auto& part, auto& decision) {
  io(step.id);
  if (step.has_part() || step.kind == Step::Kind::kCut) {
    io(step.coordinator.node, step.coordinator.attempt);
  }
  if (step.takes_locks()) io(step.waits, step.age_ms, part);
  if (step.takes_locks() && step.shares) io(step.fails_early);
  if (step.kind == Step::Kind::kDecide) io(part, step.places);
  if (has_decision(step)) io(decision);
  if (!step.token.empty()) io(step.fingerprint, step.answer);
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

/// True if the operations of `part` and the results in `answer` fill the places exactly.
bool fills_places(const Step& step) {
  const Result<Outcome> others = decode_outcome({0, SharedBytes::copy_of(step.answer)}, {});
  const auto count = [&](char place) {
    return static_cast<size_t>(std::ranges::count(step.places, place));
  };
  const size_t elsewhere = count(Step::kElsewhere[0]) + count(Step::kElsewhere[1]);
  return others && others->results.size() == elsewhere &&
         count(Step::kAtHome[0]) == step.part.then.size() &&
         count(Step::kAtHome[1]) == step.part.otherwise.size() &&
         step.places.size() == elsewhere + step.part.then.size() + step.part.otherwise.size() &&
         step.places.size() <= limits::kTransactionItemsMax;
}

bool is_well_formed(const Step& step) {
  if (!valid_token(step.token) || step.id.home.size() > limits::kKeyBytesMax) return false;
  if (!step.token.empty() && step.kind != Step::Kind::kCommit && step.kind < Step::Kind::kDecide) {
    return false;
  }
  // An id from a lock would not do, because locks finish in any order.
  if (step.takes_locks() && first_append(step.part) != nullptr) return false;
  const bool has_home = !step.id.home.empty();
  switch (step.kind) {
    case Step::Kind::kLock:
      return has_home && !remembering_key(step.part).empty();
    case Step::Kind::kFinish:
      return has_home && step.decision.parts.size() == 1;
    case Step::Kind::kCommit:
      return has_home && decode_outcome({0, SharedBytes::copy_of(step.answer)}, {}).is_ok();
    case Step::Kind::kDecide:
      return has_home && step.id.has_ticket() && step.stamp && fills_places(step);
    case Step::Kind::kReject: {
      const Result<Outcome> answer = decode_outcome({0, SharedBytes::copy_of(step.answer)}, {});
      return has_home && step.stamp && answer && !answer->succeeded;
    }
    case Step::Kind::kForget:
      return has_home && std::ranges::all_of(step.more_ids, valid_key, &TxnId::home);
    case Step::Kind::kBegin:
    case Step::Kind::kAbort:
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
  if (kind != Kind::kFinish) return id.home;
  MR_ASSERT(!decision.parts.empty());
  return decision.parts.front().start;
}

SharedBytes encode_step(const Step& step) {
  const SharedBytes part = step.has_part() ? encode_step_part(step.part) : SharedBytes();
  const std::string_view part_bytes = part;
  MR_ASSERT_MSG(step.shares || !is_sharing(part_bytes), "a sum is hidden in a step of version 5");
  MR_ASSERT_MSG(step.shares || !is_strict(part_bytes), "a put is strict in a step of version 5");
  const std::string decision = has_decision(step) ? encode_decision(step.decision) : "";
  std::string bytes;
  bytes.reserve(kFixedStepBytes + step.token.size() + step.id.home.size() + part_bytes.size() +
                step.places.size() + decision.size() + step.answer.size());
  ByteWriter out(bytes);
  FieldEncoder io(out);
  const uint8_t flags = step_takes_time(step) ? kTimed : 0;
  const CommandKind kind = step_variant(step, part_bytes);
  io(kCommandVersion, kind, flags, static_cast<uint8_t>(step.token.size()), step.kind);
  out.bytes(step.token);
  step_fields(io, step, part_bytes, decision);
  for (const TxnId& id : step.more_ids) io(id);
  return step.stamp ? with_stamp(bytes, *step.stamp) : SharedBytes::copy_of(bytes);
}

std::optional<Step> decode_step(std::string_view payload) {
  if (!step_kind(payload)) return std::nullopt;
  ByteReader in(payload);
  in.u16();
  const uint8_t flags = in.u8();
  const size_t token_bytes = in.u8();
  Step step;
  step.kind = static_cast<Step::Kind>(in.u8());
  step.token = in.bytes(token_bytes);
  step.shares = is_sharing(payload);
  std::string_view part;
  std::string_view decision;
  FieldDecoder io(in);
  step_fields(io, step, part, decision);
  while (step.kind == Step::Kind::kForget && in.remaining() > 0 &&
         step.more_ids.size() < Step::kMoreIdsMax) {
    io(step.more_ids.emplace_back());
  }
  if (step.has_part() && !decode_step_part(part, step.part)) return std::nullopt;
  if (step_variant(step, part) != encoded_kind(payload)) return std::nullopt;
  if (has_decision(step)) {
    std::optional<Decision> decoded = decode_decision(decision);
    if (!decoded) return std::nullopt;
    step.decision = std::move(*decoded);
  }
  if (is_stamped(payload)) {
    step.stamp = decode_stamp(in.bytes(kStampBytes));
    if (!step.stamp || step.token.empty()) return std::nullopt;
  }
  if (flags == kTimed && in.remaining() > 0) step.time = WallTime(in.u64());
  if (!in.complete() || flags != (step_takes_time(step) ? kTimed : 0) || !is_well_formed(step)) {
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

std::string encode_decision(const Decision& decision) {
  size_t size = 1;
  for (const TxnPart& part : decision.parts) {
    size += kFixedPartBytes + part.start.size() + part.end.size();
  }
  std::string bytes;
  bytes.reserve(size);
  ByteWriter out(bytes);
  out.u8(decision.succeeded ? 1 : 0);
  for (const TxnPart& part : decision.parts) {
    out.sized(part.start);
    // A single key is written once, so that the parts are no larger than the transaction's keys.
    out.sized(is_one_key(part.start, part.end) ? std::string_view() : part.end);
    out.u64(part.revision.value);
  }
  return bytes;
}

std::optional<Decision> decode_decision(std::string_view bytes) {
  ByteReader in(bytes);
  Decision decision;
  FieldDecoder{in}(decision.succeeded);
  while (in.remaining() > 0 && decision.parts.size() < limits::kTransactionItemsMax) {
    TxnPart part{std::string(in.sized()), std::string(in.sized()), Revision(in.u64())};
    const bool is_span = part.start < part.end && !is_one_key(part.start, part.end) &&
                         part.end.size() <= limits::kKeyBytesMax + 1;
    if (!is_span && !part.end.empty()) in.fail();
    if (!valid_key(part.start)) in.fail();
    if (!is_span) part.end = key_after(part.start);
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

}  // namespace multiraft::kv
