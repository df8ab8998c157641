#pragma once
// The ports that stores have given up. Their clients may still connect there, so only an admin may
// give such a port to a new store. The number of ports limits the size.

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/bytes.h"

namespace multiraft::registry {

/// Copies are cheap, and do not affect each other.
class FormerPorts {
 public:
  bool contains(uint32_t port) const;
  /// In any order. Returns false if all of them were known.
  bool add(std::span<const uint32_t> ports);
  /// Ascending.
  const std::vector<uint32_t>& all() const { return *ports_; }

  void encode(ByteWriter& out) const;
  /// Returns false if the bytes are malformed.
  bool decode(ByteReader& in);

 private:
  using Ports = std::vector<uint32_t>;  ///< Ascending.
  std::shared_ptr<const Ports> ports_ = std::make_shared<const Ports>();
};

}  // namespace multiraft::registry
