#include "keyspace/history/cut_messages.h"

#include <utility>

#include "base/field_codec.h"

namespace multiraft::service {

constexpr CutRequest::Stage last_of(CutRequest::Stage) { return CutRequest::Stage::kRelease; }
constexpr RangeReport::State last_of(RangeReport::State) { return RangeReport::State::kChanged; }

template <class Io, MaybeConst<CutRequest::Range> T>
void fields(Io& io, T& range) {
  io(range.id, range.leads, range.version, range.since);
}

template <class Io, MaybeConst<CutRequest> T>
void fields(Io& io, T& request) {
  uint8_t operation = keyspace::kCutOperation;
  io(operation, request.stage, request.attempt, request.start, request.end, request.tenant,
     request.is_checkpoint, request.hold_ns, request.feed, request.ranges);
  io.require(operation == keyspace::kCutOperation);
  io.require(request.hold_ns >= 0 && request.hold_ns <= keyspace::kHoldNsMax);
}

template <class Io, MaybeConst<RangeReport> T>
void fields(Io& io, T& report) {
  io(report.range, report.replica, report.term, report.state);
  if (report.state == RangeReport::State::kFollows) return io(report.leader);
  io(report.version, report.start, report.end, report.revision, report.voters,
     report.outgoing_voters, report.pinned_at, report.may_release);
  io.require(report.end.empty() || report.start < report.end);
}

}  // namespace multiraft::service

namespace multiraft::keyspace {

SharedBytes encode_cut_request(const service::CutRequest& request) {
  return SharedBytes::copy_of(encode_fields(request));
}

std::optional<service::CutRequest> decode_cut_request(std::string_view bytes) {
  service::CutRequest request;
  return decode_fields(bytes, request) ? std::optional(std::move(request)) : std::nullopt;
}

SharedBytes encode_cut_reports(const std::vector<service::RangeReport>& reports) {
  return SharedBytes::copy_of(encode_fields(reports));
}

std::optional<std::vector<service::RangeReport>> decode_cut_reports(std::string_view bytes) {
  std::vector<service::RangeReport> reports;
  return decode_fields(bytes, reports) ? std::optional(std::move(reports)) : std::nullopt;
}

}  // namespace multiraft::keyspace
