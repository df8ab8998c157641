#include "keyspace/watch/poll_messages.h"

#include "base/call_operations.h"
#include "base/field_codec.h"

namespace multiraft::keyspace {
namespace {

constexpr size_t kChangeBytesMin = 17;
/// Added to the kind of a put that has an expiry time.
constexpr uint8_t kExpiringChange = 4;

template <class Io, MaybeConst<kv::Change> T>
void change_fields(Io& io, T& change) {
  uint8_t kind = change.written ? 2 : change.removed ? 1 : 0;
  if (change.expires_at) kind |= kExpiringChange;
  io(change.revision, kind);
  if ((kind & ~2) == kExpiringChange) {
    kind ^= kExpiringChange;
    io(change.expires_at);
    io.require(static_cast<bool>(change.expires_at));
  }
  if (kind == 2) io(change.written);
  io(change.key, change.value);
  io.require(kind < 2 || change.written);
  if constexpr (Io::kDecodes) change.removed = kind == 1;
}

}  // namespace

template <class Io, MaybeConst<PartRequest> T>
void fields(Io& io, T& part) {
  bool has_from = part.from.has_value();
  kv::Revision from = part.from.value_or(kv::Revision());
  io(part.id, part.group, part.start, part.end, has_from, from);
  io.require(part.group && (has_from || !from));  // Group 0 has no keys.
  if constexpr (Io::kDecodes) part.from = has_from ? std::optional(from) : std::nullopt;
}

template <class Io, MaybeConst<Poll> T>
void fields(Io& io, T& poll) {
  uint8_t operation = keys_operation::kPoll;
  io(operation, poll.session, poll.sequence, poll.bytes_max, poll.removed, poll.added);
  // Nodes of 0.5.0 end their sessions with the short form.
  if (operation == keys_operation::kShortPoll) return;
  io(poll.reported);
  io.require(operation == keys_operation::kPoll);
}

template <class Io, MaybeConst<PartUpdate> T>
void fields(Io& io, T& part) {
  auto count = static_cast<uint32_t>(part.changes.size());
  io(part.id, part.kind, part.through, count);
  if constexpr (Io::kDecodes) {
    io.require(count <= io.in.remaining() / kChangeBytesMin);
    part.changes.resize(io.in.failed() ? 0 : count);
  }
  for (auto& change : part.changes) change_fields(io, change);
}

bool is_poll(std::string_view request) {
  return has_operation(request, keys_operation::kPoll) ||
         has_operation(request, keys_operation::kShortPoll);
}

SharedBytes encode_poll(const Poll& poll) { return SharedBytes::copy_of(encode_fields(poll)); }

std::optional<Poll> decode_poll(std::string_view bytes) {
  Poll poll;
  return decode_fields(bytes, poll) ? std::optional(std::move(poll)) : std::nullopt;
}

SharedBytes encode_updates(const std::vector<PartUpdate>& parts) {
  return SharedBytes::copy_of(encode_fields(parts));
}

std::optional<std::vector<PartUpdate>> decode_updates(std::string_view bytes) {
  std::vector<PartUpdate> parts;
  return decode_fields(bytes, parts) ? std::optional(std::move(parts)) : std::nullopt;
}

}  // namespace multiraft::keyspace
