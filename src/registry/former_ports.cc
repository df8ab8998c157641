#include "registry/former_ports.h"

#include <algorithm>
#include <utility>

#include "base/field_codec.h"
#include "registry/store.h"

namespace multiraft::registry {

bool FormerPorts::contains(uint32_t port) const {
  return std::binary_search(ports_->begin(), ports_->end(), port);
}

bool FormerPorts::add(std::span<const uint32_t> ports) {
  if (std::ranges::all_of(ports, [this](uint32_t port) { return contains(port); })) return false;
  Ports united = *ports_;
  united.append_range(ports);
  std::ranges::sort(united);
  united.erase(std::ranges::unique(united).begin(), united.end());
  ports_ = std::make_shared<const Ports>(std::move(united));
  return true;
}

void FormerPorts::encode(ByteWriter& out) const {
  FieldEncoder io(out);
  io(*ports_);
}

bool FormerPorts::decode(ByteReader& in) {
  Ports ports;
  FieldDecoder io(in);
  io(ports);
  uint32_t last = 0;
  for (const uint32_t port : ports) {
    if (port <= last || port > StoreSettings::kPortMax) return false;
    last = port;
  }
  ports_ = std::make_shared<const Ports>(std::move(ports));
  return !in.failed();
}

}  // namespace multiraft::registry
