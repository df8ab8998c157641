#include "client/host_names.h"

#include <algorithm>
#include <utility>

#include "env/posix/resolver.h"
#include "env/posix/socket_address.h"

namespace multiraft::client {
namespace {

constexpr size_t kAddressesPerNameMax = 16;
constexpr size_t kHostNamesMax = 1'024;

HostNames::LookUp make_system_lookup() {
  return [resolver = std::make_shared<env::Resolver>()](const env::Address& name,
                                                        Callback<void(HostNames::Found)> done) {
    resolver->find(name, [done = std::move(done)](const env::Resolver::Answer& found) mutable {
      if (!found) return done(found.status());
      std::vector<env::Address> addresses;
      for (const env::SocketAddress& each : *found) addresses.push_back(each.to_address());
      done(std::move(addresses));
    });
  };
}

}  // namespace

bool is_host_name(const std::string& host) {
  return !host.empty() && !env::SocketAddress::numeric(host, 0);
}

HostNames::HostNames() : HostNames(make_system_lookup()) {}

HostNames::HostNames(LookUp look_up) : look_up_(std::move(look_up)) {}

void HostNames::find(const env::Address& name, size_t ordinal,
                     Callback<void(Result<env::Address>)> done) {
  look_up_(name, [table = table_, name, ordinal, done = std::move(done)](Found found) mutable {
    if (!found) return done(found.status());
    done(table->update(name, std::move(*found), ordinal));
  });
}

/// Known addresses keep their order, because name servers rotate their responses.
env::Address HostNames::Table::update(const env::Address& name, std::vector<env::Address> found,
                                      size_t ordinal) {
  MutexLock lock(mutex);
  if (names.size() > kHostNamesMax) names.clear();
  std::vector<env::Address>& known = names[name.to_string()].addresses;
  std::erase_if(known, [&](const env::Address& old) { return !std::ranges::count(found, old); });
  for (env::Address& address : found) {
    if (known.size() < kAddressesPerNameMax && !std::ranges::count(known, address)) {
      known.push_back(std::move(address));
    }
  }
  return known[ordinal % known.size()];
}

size_t HostNames::count(const env::Address& name) const {
  MutexLock lock(table_->mutex);
  const auto found = table_->names.find(name.to_string());
  return found == table_->names.end() ? 1 : found->second.addresses.size();
}

size_t HostNames::first_ordinal(const env::Address& name) const {
  MutexLock lock(table_->mutex);
  const auto found = table_->names.find(name.to_string());
  return found == table_->names.end() ? 0 : found->second.first_ordinal;
}

void HostNames::set_first_ordinal(const env::Address& name, size_t ordinal) {
  MutexLock lock(table_->mutex);
  const auto found = table_->names.find(name.to_string());
  if (found != table_->names.end()) found->second.first_ordinal = ordinal;
}

}  // namespace multiraft::client
