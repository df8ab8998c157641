#pragma once
// Limits how many connections others may open to this node, in total and from one address.

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "env/network.h"

namespace multiraft::transport {

/// The host part of "HOST:PORT".
inline std::string_view source_of(std::string_view remote_address) {
  return remote_address.substr(0, remote_address.rfind(':'));
}

/// Counts connections that are not authenticated, by their address. For use on one thread.
class SourceCount {
 public:
  explicit SourceCount(size_t most) : most_(most) {}
  bool full(std::string_view source) const {
    const auto found = counts_.find(source);
    return found != counts_.end() && found->second >= most_;
  }
  void add(std::string_view source) { ++counts_[std::string(source)]; }
  void remove(std::string_view source) {
    const auto found = counts_.find(source);
    if (found != counts_.end() && --found->second == 0) counts_.erase(found);
  }

 private:
  const size_t most_;
  std::map<std::string, size_t, std::less<>> counts_;
};

/// Counts all connections that others have opened, whatever they are used for. Any thread.
class ConnectionPlaces {
 public:
  explicit ConnectionPlaces(size_t most) : most_(most) {}

  bool full() const { return static_cast<size_t>(place_.use_count()) > most_; }
  /// Returns a stream that counts as a connection until it is destroyed, wherever it is moved to.
  std::unique_ptr<env::Stream> count(std::unique_ptr<env::Stream> stream);

 private:
  const size_t most_;
  /// Each counted stream holds a copy, besides this one.
  const std::shared_ptr<void> place_ = std::make_shared<char>();
};

}  // namespace multiraft::transport
