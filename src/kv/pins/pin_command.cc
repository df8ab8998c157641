#include "kv/pins/pin_command.h"

#include "base/assert.h"
#include "kv/pins/saved_rows.h"

namespace multiraft::kv {
namespace {

bool is_possible(const PinCommand& command) {
  using Action = PinCommand::Action;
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
  out.u16(0);  // No flags, and no idempotency key.
  out.u8(static_cast<uint8_t>(command.action));
  encode_pin(command.pin, out);
  out.u16(static_cast<uint16_t>(command.rows.size()));
  for (const std::string& row : command.rows) {
    out.u16(static_cast<uint16_t>(row.size()));
    out.bytes(row);
  }
  return SharedBytes::copy_of(bytes);
}

std::optional<PinCommand> decode_pin_command(std::string_view payload) {
  if (!is_pin_command(payload)) return std::nullopt;
  ByteReader in(payload.substr(2));
  if (in.u16() != 0) return std::nullopt;
  PinCommand command{static_cast<PinCommand::Action>(in.u8())};
  if (!decode_pin(in, command.pin)) return std::nullopt;
  const size_t rows = in.u16();
  if (rows > kTrimRowsMax) return std::nullopt;
  for (size_t i = 0; i < rows && !in.failed(); ++i) command.rows.emplace_back(in.bytes(in.u16()));
  if (!in.complete() || !is_possible(command)) return std::nullopt;
  return command;
}

}  // namespace multiraft::kv
