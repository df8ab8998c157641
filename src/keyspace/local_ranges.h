#pragma once
// One attempt to execute a request on this node.

#include <optional>
#include <string>

#include "base/task.h"
#include "keyspace/remote_ranges.h"
#include "service/service.h"

namespace multiraft::keyspace {

service::Error no_owner_error();
service::Error cross_range_error();

/// The range at which the request begins, as far as this node knows.
std::optional<service::KeyRange> find_range(const service::RangeDirectory& ranges,
                                            const RangeRequest& request);
/// The range of the key according to the index alone, without hints.
std::optional<service::KeyRange> indexed_range(const service::RangeDirectory& ranges,
                                               std::string_view key);

/// True for a transaction with keys outside of the range.
bool crosses(const service::KeyRange& range, const RangeRequest& request);
/// Where the range ends within the span of the request; empty if it does not.
std::string border_within(const service::KeyRange& range, const RangeRequest& request);
/// The part of a span up to that border.
service::ScanQuery span_up_to(const std::string& border, service::ScanQuery span);

/// Calls `done` with the service's reply to a transaction that crosses the range, and has an
/// idempotency key: the stored result, kCrossRange, or an error after which it may be repeated.
void look_up_idempotency_key(service::Service& service, const Caller& caller,
                             const service::KeyRange& range, const RangeRequest& request,
                             Callback<void(service::Reply<service::WriteAnswer>)> done);

// -- For the part of the request's span that lies in the range.
SharedBytes pin_command_within(const service::KeyRange& range, const RangeRequest& request);
SharedBytes fence_command_within(const service::KeyRange& range, const RangeRequest& request);
void read_changes_within(service::Service& service, const Caller& caller,
                         const service::KeyRange& range, const RangeRequest& request,
                         Callback<void(service::Reply<service::ChangesAnswer>)> done);

/// Passes the request to the service. `done` takes a service::Reply of any RangeAnswer; as a
/// template parameter it needs no allocation. The other arguments must live until it is called.
template <class Done>
void execute_here(service::Service& service, const Caller& caller, const service::KeyRange& range,
                  const RangeRequest& request, Done done) {
  switch (request.kind) {
    case RangeRequest::Kind::kWrite:
    case RangeRequest::Kind::kStep:
      return service.write(caller, range.id, request.command, std::move(done));
    case RangeRequest::Kind::kTransaction:
      if (crosses(range, request)) {
        return look_up_idempotency_key(service, caller, range, request, std::move(done));
      }
      if (request.writes || !request.token.empty()) {
        return service.write(caller, range.id, request.command, std::move(done));
      }
      return service.read_transaction(caller, range.id, request.command, std::move(done));
    case RangeRequest::Kind::kRead:
      return service.read(caller, range.id, request.key, request.options, std::move(done));
    case RangeRequest::Kind::kScan:
      return service.scan(caller, range.id, span_up_to(border_within(range, request), request.span),
                          request.options, std::move(done));
    case RangeRequest::Kind::kErase: {
      const service::ScanQuery part = span_up_to(border_within(range, request), request.span);
      SharedBytes command = kv::encode_delete_range(part.start, part.end, request.token);
      if (request.stamp) command = kv::with_stamp(command, *request.stamp);
      return service.write(caller, range.id, std::move(command), std::move(done));
    }
    case RangeRequest::Kind::kPin:
      return service.write(caller, range.id, pin_command_within(range, request), std::move(done));
    case RangeRequest::Kind::kFence:
      return service.write(caller, range.id, fence_command_within(range, request), std::move(done));
    case RangeRequest::Kind::kChanges:
      return read_changes_within(service, caller, range, request, std::move(done));
    case RangeRequest::Kind::kPart:
      if (service::PartReader* const parts = service.part_reader()) {
        return parts->read_part(caller, range.id, request.part, std::move(done));
      }
      return done(service::Reply<service::Done>{no_owner_error(), {}});
    case RangeRequest::Kind::kSplit:
      if (range.start == request.key) {
        return done(service::Reply<service::Done>{service::Done(), {}});
      }
      return service.split_range(caller, range.id, request.key, std::move(done));
  }
}

}  // namespace multiraft::keyspace
