#include "cluster/placer/placement_messages.h"

#include <bit>
#include <cmath>

#include "base/bytes.h"
#include "base/field_codec.h"

namespace multiraft::cluster {
namespace {

constexpr uint8_t kPlacementVersion = 1;
/// More than any range has, and little enough that sums over all ranges do not overflow.
constexpr uint64_t kMeasurementMax = uint64_t{1} << 46;

void real(FieldEncoder& io, double number) { io(std::bit_cast<uint64_t>(number)); }
void real(FieldDecoder& io, double& number) {
  number = std::bit_cast<double>(io.in.u64());
  if (!std::isfinite(number)) io.in.fail();
}

template <class Message>
SharedBytes encode_message(const Message& message) {
  std::string bytes;
  ByteWriter out(bytes);
  out.u8(kPlacementVersion);
  FieldEncoder io{out};
  fields(io, message);
  return SharedBytes::copy_of(bytes);
}

template <class Message>
bool decode_message(std::string_view bytes, Message& message) {
  ByteReader in(bytes);
  if (in.u8() != kPlacementVersion) return false;
  FieldDecoder io{in};
  fields(io, message);
  return in.complete();
}

bool is_plausible(const NodeLoad& load) {
  for (const LedRange& range : load.ranges) {
    for (const uint64_t number : {range.size_bytes, range.ops_per_s, range.bytes_per_s}) {
      if (number > kMeasurementMax) return false;
    }
  }
  return load.cpu_percent <= 100 && placement::Labels::parse(load.labels);
}

}  // namespace

template <class Io, placement::Fields<LedRange> M>
void fields(Io& io, M& m) {
  io(m.id);
  io(m.is_measured);
  io(m.size_bytes);
  io(m.ops_per_s);
  io(m.bytes_per_s);
  io(m.lagging);
}

template <class Io, placement::Fields<NodeLoad> M>
void fields(Io& io, M& m) {
  io(m.uuid);
  io(m.labels);
  io(m.disk_total_bytes);
  io(m.disk_free_bytes);
  io(m.store_bytes);
  io(m.sync_us_p99);
  io(m.stalled);
  io(m.disk_low);
  io(m.stopping);
  io(m.ranges);
  io(m.next);
  io(m.cpu_percent);
}

template <class Io, placement::Fields<PlacedNode> M>
void fields(Io& io, M& m) {
  io(m.report.id);
  real(io, m.report.score);
  io(m.report.replicas);
  io(m.report.leaders);
  io(m.report.data_bytes);
  io(m.report.free_bytes);
  real(io, m.report.load);
  io(m.report.incoming);
  io(m.report.outgoing);
  io(m.report.reasons);
  io(m.labels);
  io(m.answers);
  io(m.report.cpu_percent);
  io(m.report.is_full);
}

template <class Io, placement::Fields<PlacementStatus> M>
void fields(Io& io, M& m) {
  io(m.enabled);
  io(m.paused);
  io(m.summary.waiting);
  real(io, m.summary.imbalance);
  real(io, m.summary.leader_imbalance);
  io(m.summary.unfit_ranges);
  io(m.summary.unmet_ranges);
  io(m.summary.moves);
  io(m.summary.unmet);
  io(m.summary.forced);
  io(m.nodes);
  io(m.rule);
  io(m.faults);
  io(m.reasons);
  io(m.operation);
}

SharedBytes encode(const NodeLoad& load) { return encode_message(load); }

Result<NodeLoad> decode_node_load(std::string_view bytes) {
  NodeLoad load;
  if (decode_message(bytes, load) && is_plausible(load)) return load;
  return Status(StatusCode::kCorruption, "malformed load of a node");
}

SharedBytes encode(const PlacementStatus& status) { return encode_message(status); }

Result<PlacementStatus> decode_placement_status(std::string_view bytes) {
  PlacementStatus status;
  if (decode_message(bytes, status)) return status;
  return Status(StatusCode::kCorruption, "malformed status of placement");
}

}  // namespace multiraft::cluster
