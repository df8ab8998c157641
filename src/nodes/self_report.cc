#include "nodes/self_report.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/field_codec.h"
#include "base/sorted_ids.h"
#include "base/tagged_fields.h"

namespace multiraft::nodes {
namespace {

/// In the year 2116. Differences between such times do not overflow.
constexpr uint64_t kReportedTimeNsMax = uint64_t{1} << 62;

template <class Io, class Report>
void self_report_fields(Io& io, Report& report) {
  io(report.wall_ns, report.agreed_ns, report.disk_low, report.disk_stalled, report.engine_stalled,
     report.worker_stalled, report.replicas_stopped, report.leaderless);
}

/// Calls `visit` with the last fixed fields. A node of 0.5.0 ends its report early if the rest of
/// them have no values.
template <class Report, class Visit>
void visit_last_fields(Report& report, Visit&& visit) {
  visit(report.old_lock_s, report.idempotency_ample_bytes, report.has_security_problems,
        report.set_aside_copies, report.replication_revision, report.stopping, report.initial_group,
        report.history, report.cuts, report.history.losses);
}

}  // namespace

std::optional<bool> SelfReport::knows_leader(GroupId group) const {
  if (worker_stalled) return std::nullopt;
  if (leaderless.size() == kLeaderlessMax && group > leaderless.back()) return std::nullopt;
  return !std::binary_search(leaderless.begin(), leaderless.end(), group);
}

CallPayload encode(const SelfReport& report) {
  std::string bytes;
  ByteWriter out(bytes);
  FieldEncoder io{out};
  self_report_fields(io, report);
  const size_t stores = std::min(report.full_stores.size(), SelfReport::kStoreProblemsMax);
  out.u8(static_cast<uint8_t>(stores));
  for (size_t i = 0; i < stores; ++i) io(report.full_stores[i]);
  const size_t ports = std::min(report.port_problems.size(), SelfReport::kStoreProblemsMax);
  out.u8(static_cast<uint8_t>(ports));
  for (size_t i = 0; i < ports; ++i) {
    io(report.port_problems[i].substr(0, SelfReport::kStoreProblemBytesMax));
  }
  visit_last_fields(report, io);
  SharedBytes tags = with_tagged({}, CallTag::kShortHistoryBytes, report.history.short_bytes_max);
  tags = with_tagged(tags, CallTag::kSlowestParts, report.history.slowest_parts);
  return {SharedBytes::copy_of(bytes),
          with_tagged(tags, CallTag::kCheckpointAges, report.cuts.feeds)};
}

std::optional<SelfReport> decode_self_report(const CallPayload& payload) {
  ByteReader in(payload.body);
  FieldDecoder io{in};
  SelfReport report;
  self_report_fields(io, report);
  io.require(std::max(report.wall_ns, report.agreed_ns) <= kReportedTimeNsMax);
  io.require(report.leaderless.size() <= SelfReport::kLeaderlessMax &&
             is_id_set(report.leaderless));
  report.full_stores.resize(in.u8());
  for (GroupId& group : report.full_stores) io(group);
  report.port_problems.resize(in.u8());
  for (std::string& problem : report.port_problems) {
    io(problem);
    io.require(problem.size() <= SelfReport::kStoreProblemBytesMax);
  }
  visit_last_fields(report,
                    [&](auto&... each) { ((in.remaining() > 0 ? io(each) : void()), ...); });
  io.require(
      read_tagged(payload.tags, CallTag::kShortHistoryBytes, report.history.short_bytes_max));
  io.require(read_tagged(payload.tags, CallTag::kSlowestParts, report.history.slowest_parts));
  io.require(read_tagged(payload.tags, CallTag::kCheckpointAges, report.cuts.feeds));
  io.require(report.cuts.feeds.size() <= CutReport::kFeedsMax);
  io.require(report.full_stores.size() <= SelfReport::kStoreProblemsMax);
  io.require(report.port_problems.size() <= SelfReport::kStoreProblemsMax);
  if (!in.complete()) return std::nullopt;
  return report;
}

}  // namespace multiraft::nodes
