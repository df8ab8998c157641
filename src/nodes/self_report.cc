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

void decode_store_problems(FieldDecoder& io, SelfReport& report) {
  report.full_stores.resize(io.in.u8());
  for (GroupId& group : report.full_stores) io(group);
  report.port_problems.resize(io.in.u8());
  for (std::string& problem : report.port_problems) {
    io(problem);
    if (problem.size() > SelfReport::kStoreProblemBytesMax) io.in.fail();
  }
  if (std::max(report.full_stores.size(), report.port_problems.size()) >
      SelfReport::kStoreProblemsMax) {
    io.in.fail();
  }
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
  const size_t stores = std::min(report.full_stores.size(), SelfReport::kStoreProblemsMax);
  out.u8(static_cast<uint8_t>(stores));
  for (size_t i = 0; i < stores; ++i) io(report.full_stores[i]);
  const size_t ports = std::min(report.port_problems.size(), SelfReport::kStoreProblemsMax);
  out.u8(static_cast<uint8_t>(ports));
  for (size_t i = 0; i < ports; ++i) {
    io(report.port_problems[i].substr(0, SelfReport::kStoreProblemBytesMax));
  }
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
  decode_store_problems(io, report);
  if (in.failed() || std::max(report.wall_ns, report.agreed_ns) > kReportedTimeNsMax ||
      std::adjacent_find(groups.begin(), groups.end(), std::greater_equal<>()) != groups.end()) {
    return std::nullopt;
  }
  return report;
}

}  // namespace multiraft::nodes
