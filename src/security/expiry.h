#pragma once
// Finds the certificates that expire soon. Times are seconds since 1970.

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "multiraft/types.h"
#include "security/certificates.h"

namespace multiraft::security {

/// The alert MultiraftCertificateExpires uses the same time.
inline constexpr int64_t kWarnBeforeExpirySeconds = 14 * kDaySeconds;

/// When one certificate expires, or the CAs of one file or setting.
struct Expiry {
  std::string certificate;    ///< The label of the metric, such as "node".
  std::string advice;         ///< How to replace it.
  std::vector<int64_t> ends;  ///< Ascending, and not empty.

  /// The next end, or the last one if all have passed. So a CA that has expired is reported only
  /// while no other one can take its place.
  int64_t at(int64_t now) const;
  bool is_near(int64_t now) const { return at(now) - now <= kWarnBeforeExpirySeconds; }
  std::string warning(int64_t now) const;
};

/// For Expiry::ends. A CA that was extended with the same key counts once, with its later end.
std::vector<int64_t> ends_of(const std::vector<Certificate>& authorities);

/// The expiries of the `client_ca` of all stores. Thread-safe, but only one thread may update it.
class StoreExpiries {
 public:
  /// Parses only the settings that have changed.
  void update(const std::vector<std::pair<GroupId, std::string>>& client_cas);
  std::optional<Expiry> first(int64_t now) const;

 private:
  struct Store {
    size_t pem_hash = 0;
    Expiry expiry;
  };
  mutable Mutex mutex_;
  std::map<GroupId, Store> stores_ MR_GUARDED_BY(mutex_);
};

/// Remembers a limited number of clients that have connected with a certificate that expires soon,
/// until it has expired or they connect with a later one. Thread-safe.
class ClientExpiries {
 public:
  /// Ignores short-lived certificates, which their clients must renew automatically anyway.
  void observe(const X509* certificate, int64_t now);
  std::optional<Expiry> first(int64_t now) const;

 private:
  mutable Mutex mutex_;
  std::map<std::string, int64_t> ends_ MR_GUARDED_BY(mutex_);  ///< By name and issuer.
};

}  // namespace multiraft::security
