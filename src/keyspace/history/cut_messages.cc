#include "keyspace/history/cut_messages.h"

#include <utility>

#include "base/field_codec.h"
#include "base/limits.h"
#include "base/small_limits.h"
#include "base/span.h"

namespace multiraft::service {

constexpr CutRequest::Stage last_of(CutRequest::Stage) { return CutRequest::Stage::kRelease; }
constexpr RangeReport::State last_of(RangeReport::State) {
  return RangeReport::State::kWriteFenced;
}

template <class Io, MaybeConst<CutRequest::Range> T>
void fields(Io& io, T& range) {
  io(range.id, range.leads, range.version, range.since);
}

template <class Io, MaybeConst<CutMark> T>
void fields(Io& io, T& mark) {
  io(mark.incarnation, mark.ns);
}

/// Nodes of 0.5.0 refuse the longer form if the shorter one can express the request.
static uint8_t operation_of(const CutRequest& request) {
  if (request.awake_since) return keys_operation::kIncrementalCut;
  const bool is_winning =
      request.is_backup || request.grace_ns != 0 || request.hold_ns > keyspace::kHoldNsMax;
  return is_winning ? keys_operation::kWinningCut : keys_operation::kCut;
}

template <class Io, MaybeConst<CutRequest> T>
void fields(Io& io, T& request) {
  uint8_t operation = operation_of(request);
  io(operation, request.stage, request.attempt, request.start, request.end, request.tenant,
     request.is_checkpoint, request.hold_ns, request.feed, request.ranges);
  if (operation != keys_operation::kCut) io(request.is_backup, request.grace_ns);
  if (operation == keys_operation::kIncrementalCut) io(request.awake_since);
  io.require(operation == operation_of(request));
  for (const int64_t ns : {request.hold_ns, request.grace_ns}) {
    io.require(ns >= 0 && ns <= keyspace::kWinningStageNsMax);
  }
}

template <class Io, MaybeConst<RangeReport> T>
void fields(Io& io, T& report) {
  io(report.range, report.replica, report.term, report.state);
  if (report.state == RangeReport::State::kFollows) return io(report.leader);
  io(report.version, report.start, report.end, report.revision, report.voters,
     report.outgoing_voters, report.pinned_at, report.may_release);
  io.require(!span_of(report).is_empty());
}

template <class Io, MaybeConst<RoundReports> T>
void fields(Io& io, T& round) {
  io(round.mark, round.replaces_earlier, round.reports);
  for (auto& report : round.reports) {
    if (report.state != RangeReport::State::kFollows) io(report.changed_at, report.is_compact);
  }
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

SharedBytes encode_round_reports(service::RoundReports round) {
  constexpr size_t kLeaderBytes = 128;
  const size_t bytes_max =
      limit_of("bytes of reports from leaders", limits::kFrameBytesMax / 2, 8 * kLeaderBytes);
  size_t bytes = 0;
  for (service::RangeReport& report : round.reports) {
    if (report.state == service::RangeReport::State::kFollows) continue;
    if (bytes > bytes_max) report.state = service::RangeReport::State::kFollows;
    bytes += kLeaderBytes + report.start.size() + report.end.size();
  }
  return SharedBytes::copy_of(encode_fields(round));
}

std::optional<service::RoundReports> decode_round_reports(std::string_view bytes) {
  service::RoundReports round;
  return decode_fields(bytes, round) ? std::optional(std::move(round)) : std::nullopt;
}

}  // namespace multiraft::keyspace
