#include "env/posix/own_machine.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <netdb.h>
#include <netinet/in.h>

#include <algorithm>
#include <cstring>
#include <optional>
#include <vector>

#include "base/mutex.h"
#include "env/posix/posix_clock.h"
#include "env/posix/process.h"
#include "env/posix/socket_address.h"

namespace multiraft::env {
namespace {

/// Remote senders must not be able to make the node list its interfaces for each packet.
constexpr int64_t kInterfacesKeptNs = kSecond;

/// An attempt to bind the address would be simpler, but succeeds for any address on machines with
/// ip_nonlocal_bind. If the list is unavailable, only loopback counts.
std::vector<std::string> list_interface_hosts() {
  std::vector<std::string> hosts;
  ifaddrs* list = nullptr;
  if (::getifaddrs(&list) != 0) return hosts;
  for (const ifaddrs* each = list; each != nullptr; each = each->ifa_next) {
    const int family = each->ifa_addr != nullptr ? each->ifa_addr->sa_family : AF_UNSPEC;
    if (family != AF_INET && family != AF_INET6) continue;
    SocketAddress address;
    std::memcpy(&address.storage, each->ifa_addr,
                family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6));
    hosts.push_back(address.to_address().host);
  }
  ::freeifaddrs(list);
  return hosts;
}

class InterfaceHosts {
 public:
  bool contains(const std::string& host) {
    const MutexLock lock(mutex_);
    const MonotonicTime now = monotonic_now();
    if (!listed_at_ || now - *listed_at_ >= kInterfacesKeptNs) {
      hosts_ = list_interface_hosts();
      listed_at_ = now;
    }
    return std::ranges::count(hosts_, host) > 0;
  }

 private:
  Mutex mutex_;
  std::optional<MonotonicTime> listed_at_ MR_GUARDED_BY(mutex_);
  std::vector<std::string> hosts_ MR_GUARDED_BY(mutex_);
};

}  // namespace

bool is_own_address(const std::string& numeric_host) {
  in_addr v4{};
  if (::inet_pton(AF_INET, numeric_host.c_str(), &v4) == 1) {
    if (ntohl(v4.s_addr) >> 24 == IN_LOOPBACKNET || v4.s_addr == INADDR_ANY) return true;
  }
  if (numeric_host == "::1" || numeric_host == "::") return true;
  // It is never destroyed, because an embedded node may still run while the program exits.
  static InterfaceHosts& interfaces = *new InterfaceHosts;
  return interfaces.contains(numeric_host);
}

bool is_own_host(const std::string& host) {
  if (host.empty() || host == "localhost" || host == host_name()) return true;
  const Result<std::vector<SocketAddress>> found = resolve({host, 0});
  return found && std::ranges::all_of(*found, [](const SocketAddress& address) {
           return is_own_address(address.to_address().host);
         });
}

const std::string& full_host_name() {
  static const std::string& name = *new std::string([] {
    std::string known = host_name();
    addrinfo hints{};
    hints.ai_flags = AI_CANONNAME;
    addrinfo* found = nullptr;
    if (::getaddrinfo(known.c_str(), nullptr, &hints, &found) != 0) return known;
    if (found->ai_canonname != nullptr) known = found->ai_canonname;
    ::freeaddrinfo(found);
    return known;
  }());
  return name;
}

}  // namespace multiraft::env
