#pragma once
// What the registry knows about a store: a group that speaks the etcd v3 API on a port of its own.

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "registry/operation.h"

namespace multiraft::registry {

/// What `etcdctl snapshot save` gets from a store. The values are stored.
enum class SnapshotFormat : uint8_t { kMultiraft = 0, kEtcd = 1 };
constexpr SnapshotFormat last_of(SnapshotFormat) { return SnapshotFormat::kEtcd; }
constexpr const char* format_name(SnapshotFormat format) {
  return format == SnapshotFormat::kEtcd ? "etcd" : "multiraft";
}

/// etcd's --max-txn-ops and --max-request-bytes, with its defaults.
struct RequestLimits {
  static constexpr uint32_t kTxnOpsMax = 100'000;
  static constexpr uint32_t kRequestBytesMin = 1'024;
  /// A key and its value must fit into one row of the key-value state machine, behind a header.
  static constexpr uint32_t kRequestBytesMax = (uint32_t{8} << 20) - 1'024;

  uint32_t max_txn_ops = 128;
  uint32_t max_request_bytes = 1'536 * 1'024;
  friend bool operator==(const RequestLimits&, const RequestLimits&) = default;
};

/// What an operator chooses.
struct StoreSettings {
  static constexpr uint32_t kPortMax = 65'535;
  static constexpr uint64_t kQuotaBytesMax = uint64_t{1} << 50;
  static constexpr uint32_t kSecondsMax = 10 * 366 * 24 * 3600;
  static constexpr uint64_t kFirstRevisionMax = uint64_t{1} << 52;  ///< Exact in JSON.
  static constexpr size_t kClientCaBytesMax = size_t{64} << 10;

  uint32_t port = 0;  ///< The same on all nodes; no two stores have the same.
  uint64_t quota_bytes = uint64_t{2} << 30;
  uint32_t compact_after_s = 0;  ///< Age at which history is compacted. 0: only clients compact.
  uint32_t progress_s = 600;     ///< Interval of progress notifications.
  uint64_t first_revision = 1;   ///< The revision of the empty store. Never changes.
  /// The authorities, as PEM, whose client certificates a secure cluster admits. Empty: none.
  std::string client_ca = {};
  uint32_t requests_per_s = 0;  ///< Calls that each node admits. 0: no limit.
  /// Set from the first choice of a limit on, even after a return to the defaults, because the
  /// store may then have values that replicas before cluster version 7 cannot read.
  std::optional<RequestLimits> chosen_limits = {};

  RequestLimits limits() const { return chosen_limits.value_or(RequestLimits()); }
  friend bool operator==(const StoreSettings&, const StoreSettings&) = default;
};

/// The store's own state remembers id, epoch and version. If it has another id or a lower epoch, it
/// may lack acknowledged writes, and its revision jumps before it serves again.
struct StoreRecord {
  StoreSettings settings;
  /// Part of etcd's cluster id. Never 0, and new for each store that is created or restored.
  uint64_t id = 0;
  uint64_t epoch = 0;    ///< The registry's version at the creation, last takeover or copy.
  uint64_t version = 0;  ///< The registry's version at the last change of this record.
  /// The store is being filled from a backup. It has no open port and proposes nothing by itself.
  bool restoring = false;
  /// It is not among the fields() of a store, so that release 0.2.0 can still read backups.
  SnapshotFormat snapshot_format = SnapshotFormat::kMultiraft;
  friend bool operator==(const StoreRecord&, const StoreRecord&) = default;
};

/// The settings that can change; those without a value stay.
struct StoreChange {
  std::optional<uint32_t> port = {};
  std::optional<uint64_t> quota_bytes = {};
  std::optional<uint32_t> compact_after_s = {};
  std::optional<uint32_t> progress_s = {};
  std::optional<std::string> client_ca = {};
  std::optional<uint32_t> requests_per_s = {};
  bool ends_restoration = false;
  std::optional<SnapshotFormat> snapshot_format = {};
  std::optional<uint32_t> max_txn_ops = {};
  std::optional<uint32_t> max_request_bytes = {};

  bool sets_limits() const { return max_txn_ops || max_request_bytes; }
  void apply_to(StoreSettings& settings) const;
  void apply_to(StoreRecord& store) const;
  friend bool operator==(const StoreChange&, const StoreChange&) = default;
};

/// Explains why no store can have these settings; empty if one can.
std::string fault_of(const StoreSettings& settings);

/// "HOST:PORT", with brackets around an IPv6 address.
std::string store_address(const std::string& host, uint32_t port);

template <class Io, MaybeConst<RequestLimits> T>
void fields(Io& io, T& limits) {
  io(limits.max_txn_ops, limits.max_request_bytes);
}

template <class Io, MaybeConst<StoreRecord> T>
void fields(Io& io, T& store) {
  constexpr uint8_t kRestoringFlag = 1;
  constexpr uint8_t kLimitsFlag = 2;
  auto flags = static_cast<uint8_t>((store.restoring ? kRestoringFlag : 0) |
                                    (store.settings.chosen_limits ? kLimitsFlag : 0));
  io(store.settings.port, store.settings.quota_bytes, store.settings.compact_after_s,
     store.settings.progress_s, store.settings.first_revision, store.settings.client_ca,
     store.settings.requests_per_s, store.id, store.epoch, store.version, flags);
  io.require(flags <= (kRestoringFlag | kLimitsFlag));
  if constexpr (Io::kDecodes) {
    store.restoring = (flags & kRestoringFlag) != 0;
    store.settings.chosen_limits.reset();
    if ((flags & kLimitsFlag) != 0) store.settings.chosen_limits = RequestLimits();
  }
  if (store.settings.chosen_limits) io(*store.settings.chosen_limits);
}

}  // namespace multiraft::registry
