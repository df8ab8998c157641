#include "kv/fence_command.h"

#include <algorithm>
#include <string>
#include <utility>

namespace multiraft::kv {

constexpr FenceCommand::Action last_of(FenceCommand::Action) {
  return FenceCommand::Action::kWrite;
}

template <class Io, MaybeConst<FenceWrite> T>
void fields(Io& io, T& write) {
  io(write.key, write.value, write.expires_at);
}

namespace {

/// The version, the kind, no flags and no idempotency key.
constexpr char kFenceHeadBytes[] = {kCommandVersion, static_cast<char>(CommandKind::kFence), 0, 0};
constexpr std::string_view kFenceHead(kFenceHeadBytes, sizeof kFenceHeadBytes);
/// The end of the year 9999.
constexpr WallTime kLatestExpiry{253'402'300'799'999};

bool is_well_formed(const FenceCommand& command) {
  const FenceMark& mark = command.mark;
  if (mark.is_broken || mark.token == 0) return false;
  if (command.action != FenceCommand::Action::kWrite) {
    return command.writes.empty() && !command.must_not_grow &&
           std::max(mark.start.size(), mark.end.size()) <= limits::kKeyBytesMax;
  }
  const auto is_inside = [&](const FenceWrite& write) { return mark.contains(write.key); };
  return mark.phase == FenceMark::Phase::kAll && check_fence_writes(command.writes) &&
         std::ranges::all_of(command.writes, is_inside);
}

}  // namespace

Status check_fence_writes(const std::vector<FenceWrite>& writes) {
  const auto wrong = [](std::string why) {
    return Status(StatusCode::kInvalidArgument, std::move(why));
  };
  Transaction sizes;
  std::string_view previous;
  for (const FenceWrite& write : writes) {
    if (write.key <= std::exchange(previous, write.key)) return wrong("a key is written twice");
    if (write.expires_at && !write.value) return wrong("a deletion has an expiry time");
    if (write.expires_at > kLatestExpiry) return wrong("an expiry time is after the year 9999");
    sizes.then.push_back({Operation::Kind::kPut, write.key, write.value.value_or("")});
  }
  return check_limits(sizes);
}

SharedBytes encode_fence_command(const FenceCommand& command) {
  std::string bytes(kFenceHead);
  ByteWriter out(bytes);
  FieldEncoder{out}(command.action, command.must_not_grow, command.mark, command.writes);
  return SharedBytes::copy_of(bytes);
}

std::optional<FenceCommand> decode_fence_command(std::string_view payload) {
  if (!payload.starts_with(kFenceHead)) return std::nullopt;
  ByteReader in(payload.substr(kFenceHead.size()));
  FenceCommand command;
  FieldDecoder{in}(command.action, command.must_not_grow, command.mark, command.writes);
  if (!in.complete() || !is_well_formed(command)) return std::nullopt;
  return command;
}

FenceCommand fence_command_within(FenceCommand command, std::string_view start,
                                  std::string_view end) {
  command.mark.start = start;
  command.mark.end = end;
  std::erase_if(command.writes,
                [&](const FenceWrite& write) { return !command.mark.contains(write.key); });
  return command;
}

bool is_fence_write(std::string_view payload) {
  return payload.size() > kFenceHead.size() && payload.starts_with(kFenceHead) &&
         payload[kFenceHead.size()] == static_cast<char>(FenceCommand::Action::kWrite);
}

bool may_grow(const FenceCommand& command) {
  const auto puts = [](const FenceWrite& write) { return write.value.has_value(); };
  return !command.must_not_grow && std::ranges::any_of(command.writes, puts);
}

}  // namespace multiraft::kv
