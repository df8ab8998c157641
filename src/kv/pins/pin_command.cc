#include "kv/pins/pin_command.h"

#include "base/assert.h"
#include "base/small_limits.h"
#include "kv/pins/saved_rows.h"

namespace multiraft::kv {
namespace {

constexpr uint8_t kSavingLimitFlag = 2;  ///< In every command, 1 asks for the leader's time.
constexpr size_t kFlagsAt = 2;
constexpr size_t kActionAt = 4;

bool is_possible(const PinCommand& command) {
  using Action = PinCommand::Action;
  if (command.action >= Action::kAdvanceKeys && command.action <= Action::kAdvanceShare) {
    return command.pin.is_feed() && command.rows.empty();
  }
  if (command.action < Action::kAdd || command.action > Action::kTrim) return false;
  if (command.action != Action::kTrim && !command.rows.empty()) return false;
  std::string key;
  for (const std::string& row : command.rows) {
    if (!decode_saved_row(row, key) || !valid_key(key) || !command.pin.contains(key)) return false;
  }
  // A snapshot becomes readable only at a revision that a cut has found.
  return command.action != Action::kAdd || command.pin.kind != Pin::Kind::kSnapshot;
}

}  // namespace

SharedBytes encode_pin_command(const PinCommand& command) {
  MR_ASSERT(command.rows.size() <= kTrimRowsMax);
  std::string bytes;
  ByteWriter out(bytes);
  out.u8(kCommandVersion);
  out.u8(static_cast<uint8_t>(CommandKind::kPin));
  out.u8(command.saving_limit_bytes != 0 ? kSavingLimitFlag : 0);
  out.u8(0);  // No idempotency key.
  out.u8(static_cast<uint8_t>(command.action));
  encode_pin(command.pin, out);
  out.u16(static_cast<uint16_t>(command.rows.size()));
  for (const std::string& row : command.rows) {
    out.u16(static_cast<uint16_t>(row.size()));
    out.bytes(row);
  }
  if (command.saving_limit_bytes != 0) out.u32(command.saving_limit_bytes);
  return SharedBytes::copy_of(bytes);
}

std::optional<PinCommand> decode_pin_command(std::string_view payload) {
  if (!is_pin_command(payload)) return std::nullopt;
  ByteReader in(payload.substr(2));
  const uint8_t flags = in.u8();
  if ((flags != 0 && flags != kSavingLimitFlag) || in.u8() != 0) return std::nullopt;
  PinCommand command{static_cast<PinCommand::Action>(in.u8())};
  if (!decode_pin(in, command.pin)) return std::nullopt;
  const size_t rows = in.u16();
  if (rows > kTrimRowsMax) return std::nullopt;
  for (size_t i = 0; i < rows && !in.failed(); ++i) command.rows.emplace_back(in.bytes(in.u16()));
  if (flags == kSavingLimitFlag) {
    command.saving_limit_bytes = in.u32();
    if (command.saving_limit_bytes == 0) return std::nullopt;
  }
  if (!in.complete() || !is_possible(command)) return std::nullopt;
  return command;
}

SharedBytes with_saving_limit(PinCommand command) {
  command.saving_limit_bytes =
      static_cast<uint32_t>(limit_of("saved bytes per entry", kSavingLimitBytes, limits::kKiB));
  return encode_pin_command(command);
}

bool adds_pin(std::string_view payload) {
  return is_pin_command(payload) && payload.size() > kActionAt &&
         payload[kActionAt] == static_cast<char>(PinCommand::Action::kAdd);
}

bool has_snapshot_facts(std::string_view payload) {
  constexpr size_t kKindAt = kActionAt + 1;
  return is_pin_command(payload) && payload.size() > kKindAt &&
         (static_cast<uint8_t>(payload[kKindAt]) & kSnapshotFactsFlag) != 0;
}

bool needs_compact_feeds(std::string_view payload) {
  const std::optional<PinCommand> command = decode_pin_command(payload);
  return command &&
         (command->pin.is_compact() || command->action >= PinCommand::Action::kAdvanceKeys);
}

bool needs_shared_feeds(std::string_view payload) {
  return is_pin_command(payload) && payload.size() > kActionAt &&
         payload[kActionAt] == static_cast<char>(PinCommand::Action::kAdvanceShare);
}

bool sets_saving_limit(std::string_view payload) {
  return is_pin_command(payload) && payload.size() > kFlagsAt &&
         payload[kFlagsAt] == static_cast<char>(kSavingLimitFlag);
}

}  // namespace multiraft::kv
