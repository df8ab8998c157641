#include "nodes/self_report.h"

#include <algorithm>

#include "base/bytes.h"
#include "base/field_codec.h"
#include "base/sorted_ids.h"

namespace multiraft::nodes {
namespace {

/// In the year 2116. Differences between such times do not overflow.
constexpr uint64_t kReportedTimeNsMax = uint64_t{1} << 62;

template <class Io, class Report>
void self_report_fields(Io& io, Report& report) {
  io(report.wall_ns, report.agreed_ns, report.disk_low, report.disk_stalled, report.engine_stalled,
     report.worker_stalled, report.replicas_stopped, report.leaderless);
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
  const size_t stores = std::min(report.full_stores.size(), SelfReport::kStoreProblemsMax);
  out.u8(static_cast<uint8_t>(stores));
  for (size_t i = 0; i < stores; ++i) io(report.full_stores[i]);
  const size_t ports = std::min(report.port_problems.size(), SelfReport::kStoreProblemsMax);
  out.u8(static_cast<uint8_t>(ports));
  for (size_t i = 0; i < ports; ++i) {
    io(report.port_problems[i].substr(0, SelfReport::kStoreProblemBytesMax));
  }
  // An optional field is written if it, or any later one, has a value.
  const bool has_losses = !report.history.losses.empty() || report.history.short_bytes_max != 0;
  const bool has_cuts = has_losses || !report.cuts.empty();
  const bool has_history = has_cuts || !report.history.empty();
  const bool has_usage = has_history || report.initial_group != GroupUsage::kUnknown;
  const bool has_replication = has_usage || report.replication_revision != 0;
  const bool has_copies = has_replication || report.set_aside_copies != 0;
  const bool has_security = has_copies || report.has_security_problems;
  if (has_security || report.old_lock_s != 0 || report.idempotency_ample_bytes != 0) {
    io(report.old_lock_s, report.idempotency_ample_bytes);
  }
  if (has_security) io(report.has_security_problems);
  if (has_copies) io(report.set_aside_copies);
  if (has_replication) io(report.replication_revision, report.stopping);
  if (has_usage) io(report.initial_group);
  if (has_history) io(report.history);
  if (has_cuts) io(report.cuts);
  if (has_losses) io(report.history.losses);
  if (report.history.short_bytes_max != 0) io(report.history.short_bytes_max);
  return bytes;
}

std::optional<SelfReport> decode_self_report(std::string_view bytes) {
  ByteReader in(bytes);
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
  // A report of 0.2.0 ends here.
  if (in.remaining() >= 2 * sizeof(uint64_t)) {
    io(report.old_lock_s, report.idempotency_ample_bytes);
    if (in.remaining() > 0) io(report.has_security_problems);
    if (in.remaining() >= sizeof(uint64_t)) io(report.set_aside_copies);
    if (in.remaining() > sizeof(uint64_t)) {
      io(report.replication_revision, report.stopping);
      if (in.remaining() > 0) io(report.initial_group);
      if (in.remaining() > 0) io(report.history);
      if (in.remaining() > 0) io(report.cuts);
      if (in.remaining() >= sizeof(uint32_t)) io(report.history.losses);
      if (in.remaining() >= sizeof(uint64_t)) io(report.history.short_bytes_max);
    }
  }
  io.require(report.full_stores.size() <= SelfReport::kStoreProblemsMax);
  io.require(report.port_problems.size() <= SelfReport::kStoreProblemsMax);
  if (in.failed()) return std::nullopt;
  return report;
}

}  // namespace multiraft::nodes
