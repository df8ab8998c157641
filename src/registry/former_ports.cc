#include "registry/former_ports.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "registry/store.h"

namespace multiraft::registry {

bool FormerPorts::contains(uint32_t port) const {
  return std::binary_search(ports_->begin(), ports_->end(), port);
}

void FormerPorts::add(uint32_t port) {
  if (contains(port)) return;
  Ports ports = *ports_;
  ports.insert(std::lower_bound(ports.begin(), ports.end(), port), port);
  ports_ = std::make_shared<const Ports>(std::move(ports));
}

void FormerPorts::encode(ByteWriter& out) const {
  out.u32(static_cast<uint32_t>(ports_->size()));
  for (const uint32_t port : *ports_) out.u32(port);
}

bool FormerPorts::decode(ByteReader& in) {
  Ports ports(decode_count(in, sizeof(uint32_t)));
  uint32_t last = 0;
  for (uint32_t& port : ports) {
    port = in.u32();
    if (port <= last || port > StoreSettings::kPortMax) return false;
    last = port;
  }
  ports_ = std::make_shared<const Ports>(std::move(ports));
  return !in.failed();
}

}  // namespace multiraft::registry
