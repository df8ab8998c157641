#include "admission/pace_exchange.h"

#include <algorithm>
#include <utility>

#include "base/sorted_ids.h"

namespace multiraft::admission {
namespace {

constexpr double kPaceRoundsAveraged = 4;

}  // namespace

void PaceExchange::round() {
  if (lifetime_.ended()) return;
  pacer_.expire();
  if (const std::optional<Limit> limit = hooks_.measure()) {
    double busy = 0;
    for (const auto& each : busy_flows_) busy += static_cast<double>(each.second);
    flows_ += (busy - flows_) / kPaceRoundsAveraged;
    const double share = static_cast<double>(limit->bytes_per_second) / std::max(flows_, 1.0);
    limit_.set(std::max<uint64_t>(limit->bytes_per_second, 1));
    announce({std::max(static_cast<uint64_t>(share), kFlowBytesPerSecondMin),
              limit->spares_small_writes});
  } else if (limit_.value() != 0) {
    // A node that misses this notice drops the limit when the previous one expires.
    limit_.set(0);
    flows_ = 1;
    announce({});
    busy_flows_.clear();
  }
  executor_.run_at(clock_.now() + kRoundNs, if_alive(lifetime_, [this] { round(); }));
}

void PaceExchange::announce(const PaceNotice& notice) {
  const std::vector<NodeId> peers = hooks_.peers();
  std::erase_if(busy_flows_, [&](const auto& each) { return !contains(peers, each.first); });
  busy_flows_[self_] = pacer_.on_notice(self_, notice);
  const SharedBytes request = SharedBytes::copy_of(encode(notice));
  for (const NodeId node : peers) {
    if (!asked_.insert(node).second) continue;
    hooks_.ask(node, request, if_alive(lifetime_, [this, node](const Result<CallPayload>& reply) {
                 asked_.erase(node);
                 ByteReader in(reply ? reply->body.view() : std::string_view());
                 const uint64_t flows = in.u64();
                 busy_flows_[node] = in.failed() ? 0 : flows;
               }));
  }
}

Result<CallPayload> PaceExchange::serve(NodeId from, std::string_view request) {
  const std::optional<PaceNotice> notice = decode_pace_notice(request);
  if (!notice || !from || from == self_) {
    return Status(StatusCode::kInvalidArgument,
                  "the pace notice is malformed, or its sender is not a member of this cluster");
  }
  std::string response;
  ByteWriter(response).u64(pacer_.on_notice(from, *notice));
  return CallPayload(SharedBytes::copy_of(response));
}

}  // namespace multiraft::admission
