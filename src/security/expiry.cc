#include "security/expiry.h"

#include <algorithm>
#include <array>

#include "security/names.h"

namespace multiraft::security {
namespace {

constexpr size_t kExpiringClientsMax = 1'024;
/// Tools usually renew a certificate when a third of its lifetime is left.
constexpr int64_t kShortLifetimeSeconds = 3 * kWarnBeforeExpirySeconds;

std::string name_with_issuer(const X509* certificate) {
  std::array<char, 128> issuer{};
  X509_NAME_oneline(X509_get_issuer_name(certificate), issuer.data(),
                    static_cast<int>(issuer.size()));
  return "\"" + printable_name(common_name_of(certificate)) + "\" of the CA " +
         printable_name(issuer.data());
}

}  // namespace

int64_t Expiry::at(int64_t now) const {
  return *std::lower_bound(ends.begin(), ends.end() - 1, now);
}

std::string Expiry::warning(int64_t now) const {
  return "the certificate \"" + certificate + "\" of this node " +
         (at(now) < now ? "has expired" : "expires") + " at " + date_text(at(now)) + ". " + advice +
         "; see docs/security.md";
}

std::vector<int64_t> ends_of(const std::vector<Certificate>& authorities) {
  std::map<std::string, int64_t> by_key;
  for (const Certificate& each : authorities) {
    int64_t& end = by_key[key_fingerprint(each.get())];
    end = std::max(end, valid_until(each.get()));
  }
  std::vector<int64_t> ends;
  for (const auto& [key, end] : by_key) ends.push_back(end);
  std::ranges::sort(ends);
  return ends;
}

void StoreExpiries::update(const std::vector<std::pair<GroupId, std::string>>& client_cas) {
  // Parsing is slow, and workers must not wait for it, so it works on a copy.
  std::map<GroupId, Store> known;
  {
    MutexLock lock(mutex_);
    known = stores_;
  }
  std::map<GroupId, Store> stores;
  for (const auto& [group, pem] : client_cas) {
    const size_t hash = std::hash<std::string>()(pem);
    if (const auto found = known.find(group);
        found != known.end() && found->second.pem_hash == hash) {
      stores.insert(known.extract(found));
    } else if (const auto authorities = parse_certificates(pem)) {
      const std::string advice = "Replace that CA of a store with multiraftctl group set " +
                                 std::to_string(group.value) + " --client-ca FILE";
      stores[group] = {hash, {"store_authority", advice, ends_of(*authorities)}};
    }
  }
  MutexLock lock(mutex_);
  stores_.swap(stores);
}

std::optional<Expiry> StoreExpiries::first(int64_t now) const {
  MutexLock lock(mutex_);
  const auto found = std::ranges::min_element(
      stores_, {}, [now](const auto& store) { return store.second.expiry.at(now); });
  if (found == stores_.end()) return std::nullopt;
  return found->second.expiry;
}

void ClientExpiries::observe(const X509* certificate, int64_t now) {
  const int64_t end = valid_until(certificate);
  const bool is_near = end - now <= kWarnBeforeExpirySeconds &&
                       end - valid_from(certificate) > kShortLifetimeSeconds;
  const std::string name = name_with_issuer(certificate);
  MutexLock lock(mutex_);
  ends_.erase(name);
  if (!is_near) return;
  std::erase_if(ends_, [now](const auto& client) { return client.second < now; });
  if (ends_.size() < kExpiringClientsMax) ends_.emplace(name, end);
}

std::optional<Expiry> ClientExpiries::first(int64_t now) const {
  MutexLock lock(mutex_);
  std::optional<Expiry> found;
  for (const auto& [name, end] : ends_) {
    if (end < now || (found && found->ends.front() <= end)) continue;
    found = Expiry{"client", "Issue a new certificate for the client " + name, {end}};
  }
  return found;
}

}  // namespace multiraft::security
