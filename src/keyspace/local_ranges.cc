#include "keyspace/local_ranges.h"

#include <initializer_list>
#include <memory>
#include <utility>
#include <vector>

#include "base/assert.h"
#include "base/span.h"
#include "kv/fence_command.h"
#include "kv/pins/pin_command.h"

namespace multiraft::keyspace {
namespace {

/// Sends a transaction that crosses ranges to the range of its first key, which returns the stored
/// response if it knows the idempotency key.
///
/// A refusal is ambiguous. The range may have looked the key up and not found it. Or it has not
/// looked, because it was frozen for a merge or no longer owned the first key. Two reads tell these
/// cases apart: the first shows that the range serves the first key now, and the second fetches its
/// current version. Freezing, thawing and changing boundaries all raise the version. If it is still
/// the one from before the transaction was sent, the range was serving the first key all along, and
/// so it has looked.
class IdempotencyLookup : public std::enable_shared_from_this<IdempotencyLookup> {
 public:
  using Reply = service::Reply<service::WriteAnswer>;

  IdempotencyLookup(service::Service& service, const Caller& caller, const service::KeyRange& range,
                    const RangeRequest& request, Callback<void(Reply)> done)
      : service_(service),
        caller_(caller),
        range_(range),
        request_(request),
        done_(std::move(done)) {}

  void start() {
    service_.write(caller_, range_.id, request_.command, [self = shared_from_this()](Reply reply) {
      if (!is_moved(reply)) return self->done_(std::move(reply));
      self->probe({self->request_.key}, &IdempotencyLookup::first_key_probed);
    });
  }

 private:
  static bool is_moved(const Reply& reply) {
    return !reply.is_ok() && reply.error().reason == service::kRangeMoved;
  }

  /// A linearizable read that returns no values.
  void probe(std::initializer_list<std::string_view> keys, void (IdempotencyLookup::*then)(Reply)) {
    kv::Transaction transaction;
    for (const std::string_view key : keys) {
      transaction.compares.push_back({kv::Compare::Kind::kExists, key});
    }
    service_.read_transaction(
        caller_, range_.id, kv::encode_transaction(transaction),
        [self = shared_from_this(), then](Reply reply) { ((*self).*then)(std::move(reply)); });
  }

  void first_key_probed(Reply reply) {
    if (!reply.is_ok()) return done_(std::move(reply));
    // The range refuses this read, and the refusal tells the directory the range's current version.
    probe({request_.lowest_key, request_.highest_key}, &IdempotencyLookup::all_keys_probed);
  }

  void all_keys_probed(Reply reply) {
    if (!reply.is_ok() && !is_moved(reply)) return done_(std::move(reply));
    const std::optional<service::KeyRange> now = service_.ranges().find(range_.start);
    const bool is_unchanged =
        is_moved(reply) && now && now->id == range_.id && now->version == range_.version;
    done_({is_unchanged ? cross_range_error() : service::range_moved()});
  }

  service::Service& service_;
  const Caller& caller_;
  const service::KeyRange& range_;
  const RangeRequest& request_;
  Callback<void(Reply)> done_;
};

bool is_for_span(const RangeRequest& request) {
  return request.kind == RangeRequest::Kind::kScan || request.kind == RangeRequest::Kind::kErase ||
         request.is_span_command() || request.kind == RangeRequest::Kind::kChanges;
}

}  // namespace

service::Error no_owner_error() {
  return {StatusCode::kUnavailable,
          "this node has not learned the ranges yet, or the sharded keyspace does not exist yet: "
          "it is created once all nodes run a version that supports it",
          {},
          kNoOwner};
}

service::Error cross_range_error() {
  return {StatusCode::kConflict,
          "the keys of a transaction must be in one range until all nodes are upgraded: GET "
          "/v1/ranges shows the boundaries, and POST /v1/batch accepts keys of several ranges",
          {},
          kCrossRange};
}

std::optional<service::KeyRange> find_range(const service::RangeDirectory& ranges,
                                            const RangeRequest& request) {
  if (request.group) return service::KeyRange{request.group, 0, {}, {}};
  if (request.kind == RangeRequest::Kind::kSplit) return indexed_range(ranges, request.key);
  if (!is_for_span(request)) return ranges.find(request.key);
  const service::ScanQuery& span = request.span;
  return span.reverse ? ranges.find_below(span.end) : ranges.find(span.start);
}

std::optional<service::KeyRange> indexed_range(const service::RangeDirectory& ranges,
                                               std::string_view key) {
  std::vector<service::KeyRange> found = ranges.list(key, 1);
  if (found.empty() || !found.front().contains(key)) return std::nullopt;
  return std::move(found.front());
}

bool crosses(const service::KeyRange& range, const RangeRequest& request) {
  return request.kind == RangeRequest::Kind::kTransaction &&
         !(range.contains(request.lowest_key) && range.contains(request.highest_key));
}

std::string border_within(const service::KeyRange& range, const RangeRequest& request) {
  if (!is_for_span(request)) return {};
  const service::ScanQuery& span = request.span;
  if (span.reverse) return span.start < range.start ? range.start : std::string();
  return ends_before(range.end, span.end) ? range.end : std::string();
}

service::ScanQuery span_up_to(const std::string& border, service::ScanQuery span) {
  if (!border.empty()) (span.reverse ? span.start : span.end) = border;
  return span;
}

SharedBytes pin_command_within(const service::KeyRange& range, const RangeRequest& request) {
  std::optional<kv::PinCommand> command = kv::decode_pin_command(request.command);
  MR_ASSERT(command.has_value());
  service::ScanQuery part = span_up_to(border_within(range, request), request.span);
  command->pin.start = std::move(part.start);
  command->pin.end = std::move(part.end);
  return kv::encode_pin_command(*command);
}

SharedBytes fence_command_within(const service::KeyRange& range, const RangeRequest& request) {
  std::optional<kv::FenceCommand> command = kv::decode_fence_command(request.command);
  MR_ASSERT(command.has_value());
  const service::ScanQuery part = span_up_to(border_within(range, request), request.span);
  return kv::encode_fence_command(
      kv::fence_command_within(std::move(*command), part.start, part.end));
}

void read_changes_within(service::Service& service, const Caller& caller,
                         const service::KeyRange& range, const RangeRequest& request,
                         Callback<void(service::Reply<service::ChangesAnswer>)> done) {
  service::RangeHistory* const history = service.range_history();
  if (history == nullptr) return done({service::snapshot_expired()});
  service::ScanQuery part = span_up_to(border_within(range, request), request.span);
  const RangeRequest::Changes& changes = request.changes;
  history->read_changes(caller, range.id,
                        {std::move(part.start), std::move(part.end), changes.after, changes.through,
                         changes.first_key_after, changes.bytes_max, changes.mode, changes.feeds},
                        request.options, std::move(done));
}

void look_up_idempotency_key(service::Service& service, const Caller& caller,
                             const service::KeyRange& range, const RangeRequest& request,
                             Callback<void(service::Reply<service::WriteAnswer>)> done) {
  MR_ASSERT(!request.token.empty());
  std::make_shared<IdempotencyLookup>(service, caller, range, request, std::move(done))->start();
}

}  // namespace multiraft::keyspace
