#include "host/worker/links.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "base/coverage.h"
#include "host/worker/worker.h"

namespace multiraft::host {
namespace {

/// Appends that overtake others are rejected and sent again, so the carrier must not change often.
constexpr int64_t kAloneNs = 10 * env::kSecond;

}  // namespace

transport::WorkerTransport& Links::transport() { return node_.transport->worker(worker_); }

Links& Links::links_of(uint32_t worker) { return node_.workers[worker]->links(); }

/// The worker with the carrier's number reads the messages at the other node. If that node has
/// spread its workers, or has fallen silent, that one may be busy or stuck while the others are
/// not.
Links& Links::carrier(NodeId to) {
  const uint32_t there = peers_.threads_of(to);
  if (there == 0) return *this;
  return links_of(worker_ % std::max(there, node_.threads_in_use.load(std::memory_order_relaxed)));
}

template <class Use>
auto Links::via_carrier(NodeId to, Use use) {
  Links& other = carrier(to);
  if (&other == this) return use(*this);
  if (alone_until_.ns != 0 && node_.env.clock().now() >= alone_until_) alone_until_ = {};
  bool is_congested = transport().is_congested(to);
  if (!is_congested && alone_until_.ns == 0) {
    transport().connect(to);  // So that no handshake delays the messages when the workers spread.
    const bool is_ready = transport().is_ready(to);
    if (const env::Visit visit{other.executor_, env::Visit::IfNeighbour()}) {
      is_congested = other.transport().is_congested(to);
      if (!is_congested && (!is_ready || other.transport().is_ready(to))) {
        other.passengers_ |= uint64_t{1} << worker_;
        carriers_to_flush_ |= uint64_t{1} << other.worker_;
        return use(other);
      }
    }
  }
  if (is_congested) {
    MR_COVERAGE("worker leaves a congested carrier");
    alone_until_ = node_.env.clock().now() + kAloneNs;
  }
  return use(*this);
}

bool Links::send(NodeId to, const wire::GroupMessage& message) {
  return via_carrier(to, [&](Links& links) { return links.transport().send(to, message); });
}

bool Links::send(const transport::Process& to, wire::Response response) {
  return via_carrier(to.node,
                     [&](Links& links) { return links.transport().send(to, std::move(response)); });
}

Result<RequestTable::Route> Links::send(NodeId to, wire::Request request) {
  return via_carrier(to, [&](Links& links) -> Result<RequestTable::Route> {
    MR_RETURN_IF_ERROR(links.transport().send(to, std::move(request)));
    return RequestTable::Route{links.worker_, links.breaks_[to.value]};
  });
}

bool Links::take_back(NodeId to, uint64_t request_id) {
  if (transport().take_back(to, request_id)) return true;
  Links& other = carrier(to);
  const env::Visit visit(other.executor_, env::Visit::IfNeighbour());
  return visit && other.transport().take_back(to, request_id);
}

void Links::flush() {
  transport().flush();
  for (; carriers_to_flush_ != 0; carriers_to_flush_ &= carriers_to_flush_ - 1) {
    Links& other = links_of(static_cast<uint32_t>(std::countr_zero(carriers_to_flush_)));
    if (const env::Visit visit{other.executor_, env::Visit::IfNeighbour()}) {
      other.transport().flush();
    } else {
      // It has moved to another thread since it took the messages.
      other.executor_.post([&other] { other.transport().flush(); });
    }
  }
}

}  // namespace multiraft::host
