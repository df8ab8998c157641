#include "nodes/self_report.h"

#include <algorithm>
#include <functional>

#include "base/bytes.h"
#include "base/field_codec.h"

namespace multiraft::nodes {
namespace {

/// In the year 2116. Differences between such times do not overflow.
constexpr uint64_t kReportedTimeNsMax = uint64_t{1} << 62;

template <class Io, class Report>
void self_report_fields(Io& io, Report& report) {
  io(report.wall_ns);
  io(report.agreed_ns);
  io(report.disk_low);
  io(report.disk_stalled);
  io(report.engine_stalled);
  io(report.worker_stalled);
  io(report.replicas_stopped);
}

}  // namespace

std::optional<bool> SelfReport::knows_leader(GroupId group) const {
  if (worker_stalled) return std::nullopt;
  if (leaderless.size() == kLeaderlessMax && group > leaderless.back()) return std::nullopt;
  return !std::binary_search(leaderless.begin(), leaderless.end(), group);
}

std::string encode(const SelfReport& report) {
  std::string bytes;
  ByteWriter out(bytes);
  FieldEncoder io{out};
  self_report_fields(io, report);
  out.u32(static_cast<uint32_t>(report.leaderless.size()));
  for (const GroupId group : report.leaderless) io(group);
  return bytes;
}

std::optional<SelfReport> decode_self_report(std::string_view bytes) {
  ByteReader in(bytes);
  FieldDecoder io{in};
  SelfReport report;
  self_report_fields(io, report);
  const uint32_t count = in.u32();
  if (count > SelfReport::kLeaderlessMax) return std::nullopt;
  std::vector<GroupId>& groups = report.leaderless;
  groups.resize(count);
  for (GroupId& group : groups) io(group);
  if (in.failed() || std::max(report.wall_ns, report.agreed_ns) > kReportedTimeNsMax ||
      std::adjacent_find(groups.begin(), groups.end(), std::greater_equal<>()) != groups.end()) {
    return std::nullopt;
  }
  return report;
}

}  // namespace multiraft::nodes
