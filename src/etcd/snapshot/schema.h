#pragma once
// How etcd 3.4 to 3.7 use the buckets of their database (docs/formats/etcd-snapshot.md).

#include <optional>
#include <string>
#include <string_view>

#include "etcd/mvcc/rows.h"

namespace multiraft::etcd_snapshot {

inline constexpr std::string_view kKeyBucket = "key";
inline constexpr std::string_view kLeaseBucket = "lease";
inline constexpr std::string_view kMetaBucket = "meta";
inline constexpr std::string_view kAuthBucket = "auth";
inline constexpr std::string_view kUsersBucket = "authUsers";
inline constexpr std::string_view kRolesBucket = "authRoles";
inline constexpr std::string_view kFinishedCompaction = "finishedCompactRev";
inline constexpr std::string_view kScheduledCompaction = "scheduledCompactRev";
/// A store adds this bucket for its settings. etcd ignores it, but keeps it.
inline constexpr std::string_view kStoreBucket = "multiraft";
inline constexpr std::string_view kSettingsKey = "settings";

/// The key of a record in kKeyBucket, or the value of a compaction mark.
struct RevisionKey {
  mvcc::Position position;
  bool is_deletion = false;
};
std::string encode_revision(mvcc::Position position);
/// Also returns nullopt for a revision that is too high for a store.
std::optional<RevisionKey> decode_revision(std::string_view bytes);

/// The fields of a KeyValue, as views. Unlike the generated parser, this does not copy the value,
/// and does not collect unknown fields, of which a hostile record could have millions.
std::optional<mvcc::Version> parse_key_value(std::string_view bytes);

}  // namespace multiraft::etcd_snapshot
