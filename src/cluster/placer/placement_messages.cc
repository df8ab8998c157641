#include "cluster/placer/placement_messages.h"

#include <algorithm>
#include <bit>
#include <cmath>

#include "base/field_codec.h"
#include "cluster/common/footprint_codec.h"

namespace multiraft::cluster {
namespace {

constexpr uint8_t kPlacementVersion = 1;

void real(FieldEncoder& io, double number) { io(std::bit_cast<uint64_t>(number)); }
void real(FieldDecoder& io, double& number) {
  number = std::bit_cast<double>(io.in.u64());
  if (!std::isfinite(number)) io.in.fail();
}

}  // namespace

template <class Io, MaybeConst<LedRange> M>
void fields(Io& io, M& m) {
  io(m.id, m.is_measured, m.size_bytes, m.ops_per_s, m.bytes_per_s, m.lagging);
  io.require(std::max({m.size_bytes, m.ops_per_s, m.bytes_per_s}) <= kMeasurementMax);
}

template <class Io, MaybeConst<NodeLoad> M>
void fields(Io& io, M& m) {
  io(m.uuid, m.labels, m.disk_total_bytes, m.disk_free_bytes, m.store_bytes, m.sync_us_p99,
     m.stalled, m.disk_low, m.stopping, m.ranges, m.next, m.cpu_percent);
  io.require(m.cpu_percent <= 100);
  for (auto& range : m.ranges) footprint_fields(io, range.footprint, range.size_bytes);
}

template <class Io, MaybeConst<PlacedNode> M>
void fields(Io& io, M& m) {
  io(m.report.id);
  real(io, m.report.score);
  io(m.report.replicas, m.report.leaders, m.report.data_bytes, m.report.free_bytes);
  real(io, m.report.load);
  io(m.report.incoming, m.report.outgoing, m.report.reasons, m.labels, m.answers,
     m.report.cpu_percent, m.report.is_full);
}

template <class Io, MaybeConst<PlacementStatus> M>
void fields(Io& io, M& m) {
  io(m.enabled, m.paused, m.summary.waiting);
  real(io, m.summary.imbalance);
  real(io, m.summary.leader_imbalance);
  io(m.summary.unfit_ranges, m.summary.unmet_ranges, m.summary.moves, m.summary.unmet,
     m.summary.forced, m.nodes, m.rule, m.faults, m.reasons, m.operation);
}

SharedBytes encode(const NodeLoad& load) {
  return SharedBytes::copy_of(encode_fields(kPlacementVersion, load));
}

Result<NodeLoad> decode_node_load(std::string_view bytes) {
  uint8_t version = 0;
  NodeLoad load;
  const bool is_read = decode_fields(bytes, version, load) && version == kPlacementVersion;
  if (is_read && placement::Labels::parse(load.labels)) return load;
  return Status(StatusCode::kCorruption, "malformed load of a node");
}

SharedBytes encode(const PlacementStatus& status) {
  return SharedBytes::copy_of(encode_fields(kPlacementVersion, status));
}

Result<PlacementStatus> decode_placement_status(std::string_view bytes) {
  uint8_t version = 0;
  PlacementStatus status;
  if (decode_fields(bytes, version, status) && version == kPlacementVersion) return status;
  return Status(StatusCode::kCorruption, "malformed status of placement");
}

}  // namespace multiraft::cluster
