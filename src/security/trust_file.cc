#include "security/trust_file.h"

#include <algorithm>
#include <utility>

namespace multiraft::security {

Status TrustFile::load() {
  if (path_.empty()) return Status::ok();
  // If the directory cannot be read, opening it fails later with a better message.
  if (const Result<bool> exists = fs_.exists(path_); !exists || !*exists) return Status::ok();
  const auto bytes = fs_.read_file(path_);
  if (!bytes) return bytes.status();
  Result<TrustRecords> decoded = decode_trust_records(*bytes);
  if (!decoded) {
    return {StatusCode::kInvalidArgument,
            path_ + " " + decoded.status().message() +
                ". Delete it; the node then gets the revoked certificates from the cluster again"};
  }
  records_ = std::move(*decoded);
  return Status::ok();
}

void TrustFile::update(RegistryTrust registry) {
  TrustRecords next{std::move(registry.revoked), {}};
  auto former = std::exchange(parsed_, {});
  for (const auto& [store, pem] : registry.client_cas) {
    parsed_.insert(former.extract(pem));
    const auto [entry, is_new] = parsed_.try_emplace(pem);
    if (is_new) {
      if (auto keys = keys_of_certificates(pem)) entry->second = std::move(*keys);
    }
    for (const NamedKey& key : entry->second) next.store_cas.push_back({key.fingerprint, store});
  }
  std::ranges::sort(next.store_cas, {}, &StoreCa::fingerprint);
  if (next == records_) return;
  records_ = std::move(next);
  is_saved_ = false;
}

void TrustFile::add_revoked(const std::vector<std::string>& keys) {
  std::vector<std::string>& revoked = records_.revoked;
  revoked.insert(revoked.end(), keys.begin(), keys.end());
  std::ranges::sort(revoked);
  revoked.erase(std::unique(revoked.begin(), revoked.end()), revoked.end());
  is_saved_ = false;
}

Status TrustFile::save() {
  if (is_saved_ || path_.empty()) return Status::ok();
  MR_RETURN_IF_ERROR(fs_.write_file_atomically(path_, encode_trust_records(records_)));
  is_saved_ = true;
  return Status::ok();
}

}  // namespace multiraft::security
