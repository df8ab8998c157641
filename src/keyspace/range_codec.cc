#include "keyspace/range_codec.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/assert.h"
#include "base/call_operations.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "base/range_groups.h"
#include "base/span.h"
#include "base/tagged_fields.h"
#include "kv/fence_command.h"
#include "kv/pins/pin_command.h"
#include "kv/txn/step.h"

namespace multiraft::keyspace {
namespace {

using Kind = RangeRequest::Kind;

// These are sent only here; wire/status_code.h fixes the numbers of the other codes.
static_assert(static_cast<uint8_t>(StatusCode::kNoSuchGroup) == 17);
static_assert(static_cast<uint8_t>(StatusCode::kWrongNode) == 18);

/// A page continues at the key after its last one, which is one byte longer.
constexpr size_t kCursorBytesMax = limits::kKeyBytesMax + 1;
constexpr int64_t kAnyStaleness = -1;
/// Enough for the fields around a command or a value, with borders of usual length.
constexpr size_t kUsualHeadBytes = 128;

/// Returns the end of the copy. With g++ 12, std::ranges::copy would copy one byte at a time.
char* copy_to(char* out, std::string_view bytes) {
  return std::copy_n(bytes.data(), bytes.size(), out);
}

/// Copies a large tail only once.
SharedBytes joined(std::string_view head, std::string_view tail) {
  return SharedBytes::make(head.size() + tail.size(),
                           [&](char* data) { copy_to(copy_to(data, head), tail); });
}

/// `part` lies within `all`, and the result shares its buffer.
SharedBytes shared_part(const SharedBytes& all, std::string_view part) {
  if (part.empty()) return {};
  return all.slice(static_cast<size_t>(part.data() - all.data()), part.size());
}

std::string_view take_rest(ByteReader& in) { return in.bytes(in.remaining()); }

// -- Requests.

template <class Io, MaybeConst<service::ReadOptions> T>
void option_fields(Io& io, T& options) {
  auto consistency = static_cast<uint8_t>(options.consistency);
  int64_t staleness_ns = options.staleness_ns_max.value_or(kAnyStaleness);
  io(consistency, staleness_ns, options.min_index);
  if constexpr (Io::kDecodes) {
    options.consistency = static_cast<service::Consistency>(consistency);
    if (staleness_ns != kAnyStaleness) options.staleness_ns_max = staleness_ns;
    io.require(options.consistency <= service::Consistency::kLocal &&
               staleness_ns >= kAnyStaleness);
  }
}

/// It comes before the kind of a request, and is left out if it is empty.
struct Envelope {
  GroupId group;
  std::string_view tenant;
  kv::WallTime first_attempt;  ///< Of RangeRequest::stamp; 0: there is none.
  uint64_t fingerprint = 0;

  bool is_empty() const { return !group && tenant.empty() && !first_attempt; }
};

template <class Io, MaybeConst<Envelope> T>
void envelope_fields(Io& io, T& envelope) {
  io(envelope.group, envelope.tenant, envelope.first_attempt, envelope.fingerprint);
  io.require(!envelope.is_empty() && envelope.tenant.size() <= admission::Tenant::kNameBytesMax);
  io.require(!is_range_group(envelope.group));
  io.require(envelope.first_attempt || envelope.fingerprint == 0);
}

/// False if the envelope does not fit the kind of the request.
bool open_envelope(const Envelope& envelope, RangeRequest& request) {
  request.group = envelope.group;
  request.tenant = envelope.tenant;
  if (envelope.first_attempt) {
    request.stamp = kv::Stamp{envelope.first_attempt, envelope.fingerprint};
    if (request.kind != Kind::kErase || request.token.empty()) return false;
  }
  return !request.group || (request.kind < Kind::kSplit && request.options.snapshot == 0);
}

/// What lies between the kind and the command or key, which take the rest of the message.
template <class Io, MaybeConst<RangeRequest> T>
void request_fields(Io& io, T& request) {
  auto& span = request.span;
  if (request.kind == Kind::kRead) {
    option_fields(io, request.options);
  } else if (request.kind == Kind::kScan) {
    option_fields(io, request.options);
    auto items_max = static_cast<uint32_t>(std::min<size_t>(span.items_max, UINT32_MAX));
    io(items_max, span.reverse, span.keys_only, span.count_only, span.start, span.end);
    io.require(std::max(span.start.size(), span.end.size()) <= kCursorBytesMax);
    io.require(items_max > 0 || span.count_only);
    if constexpr (Io::kDecodes) span.items_max = items_max;
  } else if (request.kind == Kind::kErase) {
    io(request.token, span.start, span.end);
    io.require(request.token.size() <= limits::kIdempotencyKeyBytesMax);
    io.require(std::max(span.start.size(), span.end.size()) <= limits::kKeyBytesMax);
    io.require(!span_of(span).is_empty());
  } else if (request.is_span_command() || request.kind == Kind::kChanges) {
    io(span.start, span.end);
    io.require(std::max(span.start.size(), span.end.size()) <= kCursorBytesMax);
    io.require(!span_of(span).is_empty());
  }
  if (request.kind == Kind::kChanges) {
    auto& changes = request.changes;
    option_fields(io, request.options);
    io(changes.after, changes.through, changes.first_key_after, changes.bytes_max);
  }
}

bool ends_with_command(Kind kind) {
  return kind == Kind::kWrite || kind == Kind::kTransaction || kind == Kind::kStep ||
         kind == Kind::kPin || kind == Kind::kFence;
}

bool ends_with_key(Kind kind) {
  return kind == Kind::kRead || kind == Kind::kSplit || kind == Kind::kPart;
}

bool takes_reservation(Kind kind) { return kind == Kind::kTransaction || kind == Kind::kStep; }

/// Other commands split, merge or load ranges, and must not get in this way.
void read_command(ByteReader& in, const SharedBytes& bytes, RangeRequest& request) {
  // The command stays until it is answered, and must not keep a whole frame alive.
  request.command = shared_part(bytes, take_rest(in)).trimmed();
  if (request.kind == Kind::kStep) {
    const std::optional<kv::Step> step = kv::decode_step(request.command);
    if (!step || step->time) return in.fail();
    request.key = step->key();
    return;
  }
  if (request.kind == Kind::kPin) {
    const std::optional<kv::PinCommand> pin = kv::decode_pin_command(request.command);
    if (!pin || pin->action == kv::PinCommand::Action::kTrim) in.fail();
    return;
  }
  if (request.kind == Kind::kFence) {
    if (!kv::decode_fence_command(request.command)) in.fail();
    return;
  }
  const ClientCommand command(request.command);
  const kv::CommandView* const view = command.view();
  if (view == nullptr) return in.fail();
  if (request.kind == Kind::kWrite) {
    if (view->kind != kv::CommandKind::kPut && view->kind != kv::CommandKind::kDelete) in.fail();
    request.key = view->key;
    return;
  }
  if (view->kind != kv::CommandKind::kTransaction) return in.fail();
  request = transaction_request(view->transaction, request.command);
  request.token = view->options.token;
}

// -- Replies.

/// What follows the status code in every reply.
template <class Io, MaybeConst<RangeReply> T>
void head_fields(Io& io, T& reply) {
  auto& range = reply.range;
  io(reply.position.term, reply.position.index, reply.position.leader);
  io(range.id, range.version, range.start, range.end, reply.border);
  io.require(std::max({range.start.size(), range.end.size(), reply.border.size()}) <=
             limits::kKeyBytesMax);
}

template <class Io, MaybeConst<service::Error> T>
void error_fields(Io& io, T& error) {
  auto count = static_cast<uint32_t>(error.members.size());
  io(error.reason, error.detail, error.leader, count);
  if constexpr (Io::kDecodes) {
    error.reason = known_reason(error.reason);
    io.require(count <= limits::kGroupMembersMax);
    error.members.resize(io.in.failed() ? 0 : count);
  }
  for (auto& member : error.members) {
    io(member.node, member.api_address);
    io.require(member.api_address.size() <= limits::kAddressBytesMax);
  }
}

/// What an item of a page takes besides its key and value: their sizes, its revision and its
/// expiry.
constexpr size_t kItemFramingBytes = 2 * sizeof(uint32_t) + 2 * sizeof(uint64_t);

/// Appends the page to `head`, which is used up. Each value is copied only once.
SharedBytes with_page(std::string& head, const kv::ScanPage& page) {
  ByteWriter out(head);
  FieldEncoder io(out);
  io(page.count, page.revision, page.next);
  size_t size = head.size();
  for (const kv::KvItem& item : page.items) {
    size += kItemFramingBytes + item.key.size() + item.value.size();
  }
  return SharedBytes::make(size, [&](char* data) {
    char* at = copy_to(data, head);
    for (const kv::KvItem& item : page.items) {
      head.clear();
      io(item.key, item.revision, item.expires_at, static_cast<uint32_t>(item.value.size()));
      MR_ASSERT(head.size() == kItemFramingBytes + item.key.size());
      at = copy_to(copy_to(at, head), item.value);
    }
  });
}

SharedBytes with_changes(std::string& head, const kv::ChangesPage& page) {
  ByteWriter out(head);
  FieldEncoder io(out);
  io(page.through, page.next, page.next_after);
  for (const kv::DeletedSpan& span : page.deleted_spans) {
    io(std::string_view(), span.revision, span.start, span.end);  // No change has an empty key.
  }
  for (const kv::SavedChange& each : page.changes) {
    io(each.key, each.revision, each.etag, each.expires_at, each.value.view());
  }
  return SharedBytes::copy_of(head);
}

service::ChangesAnswer read_saved_changes(FieldDecoder& io, const SharedBytes& bytes) {
  kv::ChangesPage page;
  io(page.through, page.next, page.next_after);
  io.require(!page.next || page.next->size() <= kCursorBytesMax);
  while (io.in.remaining() > 0) {
    std::string key;
    io(key);
    if (key.empty()) {
      kv::DeletedSpan& span = page.deleted_spans.emplace_back();
      io(span.revision, span.start, span.end);
      io.require(page.changes.empty() && !span_of(span).is_empty());
      continue;
    }
    kv::SavedChange& each = page.changes.emplace_back();
    each.key = std::move(key);
    io(each.revision, each.etag, each.expires_at);
    io.require(kv::valid_key(each.key));
    each.value = shared_part(bytes, io.in.sized());
  }
  return {std::move(page), nullptr};
}

SharedBytes with_part(std::string& head, const service::PartAnswer& answer) {
  ByteWriter out(head);
  FieldEncoder io(out);
  const kv::PartRows& part = answer.part;
  head.reserve(head.size() + part.bytes());
  io(answer.is_reserved, part.state, part.version, part.revision);
  for (const kv::SelectedRows& rows : part.rows) {
    io(static_cast<uint32_t>(rows.size()));
    for (const kv::SelectedRow& row : rows) {
      io(row.key, row.revision, row.expires_at, row.value_bytes, row.value.view());
    }
  }
  return SharedBytes::copy_of(head);
}

service::PartAnswer read_part_answer(FieldDecoder& io, const SharedBytes& bytes) {
  service::PartAnswer answer;
  kv::PartRows& part = answer.part;
  io(answer.is_reserved, part.state, part.version, part.revision);
  while (io.in.remaining() > 0 && part.rows.size() < limits::kTransactionItemsMax) {
    kv::SelectedRows& rows = part.rows.emplace_back();
    for (uint32_t left = io.in.u32(); left > 0 && !io.in.failed(); --left) {
      kv::SelectedRow& row = rows.emplace_back();
      io(row.key, row.revision, row.expires_at, row.value_bytes);
      io.require(row.key.size() <= limits::kKeyBytesMax);
      row.value = shared_part(bytes, io.in.sized());
    }
  }
  return answer;
}

RangeAnswer read_answer(FieldDecoder& io, const SharedBytes& bytes, Kind kind) {
  if (kind == Kind::kPart) return read_part_answer(io, bytes);
  if (kind == Kind::kSplit) return service::Done();
  if (kind == Kind::kChanges) return read_saved_changes(io, bytes);
  if (kind == Kind::kRead) {
    service::ReadAnswer read;
    bool exists = false;
    io(exists);
    if (!exists) return read;
    io(read.revision, read.expires_at, read.expires_in_s);
    read.value = shared_part(bytes, take_rest(io.in));
    return read;
  }
  if (kind == Kind::kScan) {
    kv::ScanPage page;
    io(page.count, page.revision, page.next);
    io.require(!page.next || page.next->size() <= kCursorBytesMax);
    page.items.reserve(std::min<uint64_t>(page.count, io.in.remaining() / kItemFramingBytes));
    while (io.in.remaining() > 0) {
      kv::KvItem& item = page.items.emplace_back();
      io(item.key, item.revision, item.expires_at);
      io.require(item.key.size() <= limits::kKeyBytesMax);
      item.value = shared_part(bytes, io.in.sized());
    }
    return service::ScanAnswer{std::move(page), nullptr};
  }
  uint8_t code = 0;
  LogIndex revision;
  io(code, revision);
  Result<kv::Outcome> outcome =
      kv::decode_outcome({code, shared_part(bytes, take_rest(io.in))}, revision);
  io.require(outcome && code <= static_cast<uint8_t>(kv::kLastResultCode));
  return service::WriteAnswer{outcome ? std::move(*outcome) : kv::Outcome()};
}

}  // namespace

CallPayload encode_request(const RangeRequest& request, std::string_view tenant,
                           uint64_t reservation) {
  std::string head;
  ByteWriter out(head);
  FieldEncoder io(out);
  const kv::Stamp stamp = request.stamp.value_or(kv::Stamp());
  const Envelope envelope{request.group, tenant, stamp.first_attempt, stamp.fingerprint};
  if (reservation != 0 && takes_reservation(request.kind))
    io(keys_operation::kReservationPrefix, reservation);
  if (request.options.snapshot != 0) io(keys_operation::kSnapshotPrefix, request.options.snapshot);
  if (request.changes.names_feeds())
    io(keys_operation::kFeedsPrefix, request.changes.mode, request.changes.feeds);
  if (!envelope.is_empty()) {
    io(keys_operation::kEnvelopePrefix);
    envelope_fields(io, envelope);
  }
  io(request.kind);
  request_fields(io, request);
  if (request.kind == Kind::kPart) io(*request.part);
  if (ends_with_command(request.kind)) return joined(head, request.command);
  if (ends_with_key(request.kind)) return joined(head, request.key);
  return {SharedBytes::copy_of(head),
          with_tagged({}, CallTag::kFenceToken, request.span.fence_token)};
}

Result<RangeRequest> decode_request(const CallPayload& payload) {
  const SharedBytes& bytes = payload.body;
  ByteReader in(bytes);
  FieldDecoder io(in);
  RangeRequest request;
  Envelope envelope;
  uint8_t operation = in.u8();
  uint64_t reservation = 0;
  if (operation == keys_operation::kReservationPrefix) {
    io(reservation, operation);
    io.require(reservation != 0 && reservation <= service::Reservation::kIdMax);
  }
  if (operation == keys_operation::kSnapshotPrefix) {
    io(request.options.snapshot, operation);
    io.require(request.options.snapshot != 0);
  }
  if (operation == keys_operation::kFeedsPrefix) {
    io(request.changes.mode, request.changes.feeds, operation);
    io.require(request.changes.names_feeds());
  }
  if (operation == keys_operation::kEnvelopePrefix) {
    envelope_fields(io, envelope);
    operation = in.u8();
  }
  request.kind = static_cast<Kind>(operation);
  io.require(request.options.snapshot == 0 || request.kind == Kind::kRead ||
             request.kind == Kind::kScan || request.kind == Kind::kChanges);
  io.require(!request.changes.names_feeds() || request.kind == Kind::kChanges);
  io.require(read_tagged(payload.tags, CallTag::kFenceToken, request.span.fence_token));
  io.require(request.span.fence_token == 0 || request.kind == Kind::kScan);
  request_fields(io, request);
  if (request.kind == Kind::kPart) {
    service::PartRequest part;
    io(part);
    request.part = std::make_shared<const service::PartRequest>(std::move(part));
  }
  if (ends_with_command(request.kind)) {
    read_command(in, bytes, request);
  } else if (ends_with_key(request.kind)) {
    request.key = take_rest(in);
    io.require(kv::valid_key(request.key));
  } else {
    io.require(request.kind == Kind::kScan || request.kind == Kind::kErase ||
               request.kind == Kind::kChanges);
  }
  io.require(open_envelope(envelope, request));
  request.reservation = reservation;
  io.require(reservation == 0 || takes_reservation(request.kind));
  if (!in.complete()) return Status(StatusCode::kInvalidArgument, "a malformed request for keys");
  return request;
}

size_t value_bytes(const RangeAnswer& answer) {
  size_t bytes = 0;
  if (const auto* read = std::get_if<service::ReadAnswer>(&answer)) {
    if (read->value) bytes = read->value->size();
  } else if (const auto* scanned = std::get_if<service::ScanAnswer>(&answer)) {
    for (const kv::KvItem& item : scanned->page.items) bytes += item.key.size() + item.value.size();
  } else if (const auto* written = std::get_if<service::WriteAnswer>(&answer)) {
    for (const kv::OperationResult& result : written->outcome.results) bytes += result.value.size();
  } else if (const auto* changes = std::get_if<service::ChangesAnswer>(&answer)) {
    bytes = service::bytes_of(changes->page);
  } else if (const auto* part = std::get_if<service::PartAnswer>(&answer)) {
    bytes = part->part.bytes();
  }
  return bytes;
}

SharedBytes encode_reply(const RangeReply& reply) {
  std::string head;
  head.reserve(kUsualHeadBytes);
  ByteWriter out(head);
  FieldEncoder io(out);
  io(reply.is_ok() ? StatusCode::kOk : reply.error().code);
  head_fields(io, reply);
  if (!reply.is_ok()) {
    error_fields(io, reply.error());
  } else if (const auto* written = std::get_if<service::WriteAnswer>(&reply.value())) {
    const kv::Outcome& outcome = written->outcome;
    io(outcome.code, outcome.revision);
    return joined(head, kv::encode_outcome(outcome, LogIndex(outcome.revision.value)).data);
  } else if (const auto* read = std::get_if<service::ReadAnswer>(&reply.value())) {
    io(read->value.has_value());
    if (!read->value) return SharedBytes::copy_of(head);
    io(read->revision, read->expires_at, read->expires_in_s);
    return joined(head, *read->value);
  } else if (const auto* scanned = std::get_if<service::ScanAnswer>(&reply.value())) {
    return with_page(head, scanned->page);
  } else if (const auto* changes = std::get_if<service::ChangesAnswer>(&reply.value())) {
    return with_changes(head, changes->page);
  } else if (const auto* part = std::get_if<service::PartAnswer>(&reply.value())) {
    return with_part(head, *part);
  }
  return SharedBytes::copy_of(head);
}

Result<RangeReply> decode_reply(Kind kind, const SharedBytes& bytes) {
  ByteReader in(bytes);
  FieldDecoder io(in);
  RangeReply reply;
  const auto code = static_cast<StatusCode>(in.u8());
  io.require(code <= StatusCode::kWrongNode);
  head_fields(io, reply);
  if (code == StatusCode::kOk) {
    reply.result = read_answer(io, bytes, kind);
  } else {
    error_fields(io, reply.result.emplace<service::Error>(service::Error{code, {}}));
  }
  if (!in.complete()) return Status(StatusCode::kUnknownOutcome, "its response is malformed");
  return reply;
}

}  // namespace multiraft::keyspace
