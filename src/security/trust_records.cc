#include "security/trust_records.h"

#include <algorithm>

#include "base/crc32c.h"
#include "security/certificates.h"
#include "security/names.h"

namespace multiraft::security {
namespace {

constexpr uint32_t kTrustFileVersion = 1;

}  // namespace

Result<std::vector<NamedKey>> keys_of_certificates(std::string_view pem) {
  const auto certificates = parse_certificates(pem);
  if (!certificates) return certificates.status();
  std::vector<NamedKey> keys;
  for (const Certificate& each : *certificates) {
    keys.push_back({key_fingerprint(each.get()), printable_name(common_name_of(each.get()))});
  }
  return keys;
}

bool TrustRecords::is_revoked(const std::string& fingerprint) const {
  return std::ranges::binary_search(revoked, fingerprint);
}

GroupId TrustRecords::store_of(const std::string& fingerprint) const {
  const auto found = std::ranges::lower_bound(store_cas, fingerprint, {}, &StoreCa::fingerprint);
  return found != store_cas.end() && found->fingerprint == fingerprint ? found->store : GroupId();
}

std::string encode_trust_records(const TrustRecords& records) {
  const std::string body = encode_fields(kTrustFileVersion, records.revoked, records.store_cas);
  return encode_fields(crc32c(body)) + body;
}

Result<TrustRecords> decode_trust_records(std::string_view bytes) {
  TrustRecords records;
  uint32_t checksum = 0;
  uint32_t version = 0;
  if (!decode_fields(bytes, checksum, version, records.revoked, records.store_cas) ||
      checksum != crc32c(bytes.substr(sizeof checksum)) || version != kTrustFileVersion ||
      !std::ranges::is_sorted(records.revoked) ||
      !std::ranges::is_sorted(records.store_cas, {}, &StoreCa::fingerprint)) {
    return Status(StatusCode::kCorruption, "is damaged, or a newer version has written it");
  }
  return records;
}

}  // namespace multiraft::security
