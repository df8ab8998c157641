#pragma once
// The IP addresses of host names. A client treats each of them as an endpoint, because a frozen
// node still accepts connections, so the network would never try the next address.

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/mutex.h"
#include "base/task.h"
#include "env/network.h"
#include "multiraft/status.h"

namespace multiraft::client {

/// Where an attempt goes. TLS and the Host field use `address`.
struct Destination {
  env::Address address;
  /// Selects an IP address of the name, modulo their number. Nullopt: the network chooses.
  std::optional<size_t> ordinal{};

  friend bool operator==(const Destination&, const Destination&) = default;
};

/// False for an empty or a numeric host.
bool is_host_name(const std::string& host);

/// Thread-safe, so that all clients of a program can share it.
class HostNames {
 public:
  using Found = Result<std::vector<env::Address>>;
  /// Calls its callback on any thread, also during the call.
  /// A success has at least one address.
  using LookUp = std::function<void(const env::Address&, Callback<void(Found)>)>;

  /// Uses the system's resolver.
  HostNames();
  explicit HostNames(LookUp look_up);

  /// Looks the name up. `done` may be called on any thread, also during this call.
  void find(const env::Address& name, size_t ordinal, Callback<void(Result<env::Address>)> done);
  /// The number of addresses that the last lookup has found, or 1 if there was none.
  size_t count(const env::Address& name) const;

  /// The ordinal at which a new client starts, so that it avoids the address that has just failed.
  size_t first_ordinal(const env::Address& name) const;
  void set_first_ordinal(const env::Address& name, size_t ordinal);

 private:
  struct Name {
    std::vector<env::Address> addresses;
    size_t first_ordinal = 0;
  };
  /// A lookup may end after the last client.
  struct Table {
    env::Address update(const env::Address& name, std::vector<env::Address> found, size_t ordinal);

    Mutex mutex;
    std::map<std::string, Name> names MR_GUARDED_BY(mutex);
  };

  const LookUp look_up_;
  const std::shared_ptr<Table> table_ = std::make_shared<Table>();
};

}  // namespace multiraft::client
