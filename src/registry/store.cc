#include "registry/store.h"

namespace multiraft::registry {

void StoreChange::apply_to(StoreSettings& settings) const {
  settings.port = port.value_or(settings.port);
  settings.quota_bytes = quota_bytes.value_or(settings.quota_bytes);
  settings.compact_after_s = compact_after_s.value_or(settings.compact_after_s);
  settings.progress_s = progress_s.value_or(settings.progress_s);
  settings.client_ca = client_ca.value_or(settings.client_ca);
  settings.requests_per_s = requests_per_s.value_or(settings.requests_per_s);
  if (!sets_limits()) return;
  const RequestLimits present = settings.limits();
  settings.chosen_limits = RequestLimits{max_txn_ops.value_or(present.max_txn_ops),
                                         max_request_bytes.value_or(present.max_request_bytes)};
}

void StoreChange::apply_to(StoreRecord& store) const {
  apply_to(store.settings);
  if (ends_restoration) store.restoring = false;
  store.snapshot_format = snapshot_format.value_or(store.snapshot_format);
}

std::string fault_of(const StoreSettings& settings) {
  struct Number {
    const char* name;
    uint64_t value, min, max;
  };
  const RequestLimits limits = settings.limits();
  for (const Number& number :
       {Number{"port", settings.port, 1, StoreSettings::kPortMax},
        Number{"quota_bytes", settings.quota_bytes, 1, StoreSettings::kQuotaBytesMax},
        Number{"compact_after_s", settings.compact_after_s, 0, StoreSettings::kSecondsMax},
        Number{"progress_s", settings.progress_s, 1, StoreSettings::kSecondsMax},
        Number{"max_txn_ops", limits.max_txn_ops, 1, RequestLimits::kTxnOpsMax},
        Number{"max_request_bytes", limits.max_request_bytes, RequestLimits::kRequestBytesMin,
               RequestLimits::kRequestBytesMax},
        Number{"first_revision", settings.first_revision, 1, StoreSettings::kFirstRevisionMax}}) {
    if (number.value >= number.min && number.value <= number.max) continue;
    return std::string("the ") + number.name + " of a store must be from " +
           std::to_string(number.min) + " to " + std::to_string(number.max);
  }
  if (settings.client_ca.size() > StoreSettings::kClientCaBytesMax) {
    return "the client_ca of a store has at most " +
           std::to_string(StoreSettings::kClientCaBytesMax) + " bytes";
  }
  return {};
}

std::string store_address(const std::string& host, uint32_t port) {
  const bool is_ipv6 = host.find(':') != std::string::npos;
  return (is_ipv6 ? "[" + host + "]" : host) + ":" + std::to_string(port);
}

}  // namespace multiraft::registry
