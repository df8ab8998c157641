#include "etcd/snapshot/importer.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/field_codec.h"
#include "base/limits.h"
#include "env/external_sorter.h"
#include "etcd/api/storage.pb.h"
#include "etcd/api/validation.h"
#include "etcd/mvcc/command.h"
#include "etcd/mvcc/limits.h"
#include "etcd/mvcc/rows.h"
#include "etcd/snapshot/bolt_reader.h"
#include "etcd/snapshot/schema.h"
#include "etcd/snapshot/sha256.h"

namespace multiraft::etcd_snapshot {
namespace {

using mvcc::Table;

/// Each record takes a bit of memory.
constexpr uint64_t kRecordsMax = 250'000'000;
/// For records besides those of keys. A parsed message can be many times as large as its bytes.
constexpr size_t kSmallRecordBytesMax = 2 * mvcc::kListBytesMax;

/// Files of etcd 3.4 have no storage version. CONTRIBUTING.md says when to extend this list.
constexpr std::string_view kStorageVersions[] = {"3.5.", "3.6.", "3.7."};
/// Kubernetes writes this key whenever it compacts the history.
constexpr std::string_view kKubernetesCompactionKey = "compact_rev_key";

bool is_known_storage_version(std::string_view version) {
  return version.empty() ||
         std::ranges::any_of(kStorageVersions, [version](std::string_view known) {
           return version.starts_with(known);
         });
}

std::string in_quotes(std::string_view text) {
  constexpr size_t kShownBytes = 200;
  return "\"" + absl::CHexEscape(std::string(text.substr(0, kShownBytes))) +
         (text.size() > kShownBytes ? "\"..." : "\"");
}

Status check_limit(uint64_t amount, uint64_t max, absl::FunctionRef<std::string()> subject) {
  if (amount <= max) return Status::ok();
  return {StatusCode::kTooLarge, absl::StrCat(subject(), " exceeds the limit of ", max,
                                              "; reduce it in etcd, and save a new snapshot")};
}

bool parse_record(std::string_view bytes, google::protobuf::MessageLite& message) {
  return message.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

/// A record of kKeyBucket. The key of the result is empty if the record only marks a revision.
Result<mvcc::Version> decode_change(std::string_view key, std::string_view value) {
  const std::optional<RevisionKey> revision = decode_revision(key);
  if (!revision) return damaged(in_quotes(key) + " is not a valid revision");
  const mvcc::Position position = revision->position;
  if (std::optional<mvcc::Version> version = parse_key_value(value)) {
    mvcc::Head& head = version->head;
    if (value.empty() || revision->is_deletion)
      return mvcc::Version{.head = {position}, .key = version->key};
    if (!version->key.empty() && head.position.revision == position.revision &&
        head.create_revision > 0 && head.create_revision <= position.revision && head.version > 0 &&
        head.version <= mvcc::kFirstRevisionMax) {
      head.position = position;
      return *version;
    }
  }
  return damaged(absl::StrCat("the record of revision ", position.revision, " is malformed"));
}

/// A key that is too long for a store is no obstacle if it was deleted later. To find that out, it
/// is sorted under a shorter name that is just as unique, and still too long.
std::string sort_key(std::string_view key) {
  if (key.size() <= etcd_api::kKeyBytesMax) return std::string(key);
  Sha256 hash;
  hash.add(key);
  return std::string(key.substr(0, etcd_api::kKeyBytesMax)) + hash.finish();
}

Status check_hash(env::File& file, uint64_t size) {
  if (size % kSectorBytes == 0) {
    return {StatusCode::kCorruption,
            "the snapshot has no checksum: either it is truncated, or it was copied from the data "
            "directory of etcd, in which case add --skip-hash-check"};
  }
  if (size % kSectorBytes != kSha256Bytes)
    return damaged("its checksum is truncated, or followed by other bytes");
  const uint64_t end = size - kSha256Bytes;
  Sha256 hash;
  for (uint64_t offset = 0; offset < end; offset += limits::kMiB) {
    const auto bytes = read_bytes(file, offset, std::min<uint64_t>(limits::kMiB, end - offset));
    if (!bytes) return bytes.status();
    hash.add(*bytes);
  }
  const Result<std::string> stored = read_bytes(file, end, kSha256Bytes);
  if (!stored) return stored.status();
  return *stored == hash.finish() ? Status::ok() : damaged("its SHA-256 checksum does not match");
}

/// The list in the row of a user or role.
std::optional<std::vector<std::string>> items_of(Table table, std::string_view record) {
  std::vector<std::string> items;
  if (table == Table::kUsers) {
    etcdstoragepb::User user;
    if (!parse_record(record, user)) return std::nullopt;
    items.assign(user.roles().begin(), user.roles().end());
    std::sort(items.begin(), items.end());
    return items;
  }
  etcdstoragepb::Role role;
  if (!parse_record(record, role)) return std::nullopt;
  for (const etcdserverpb::Permission& permission : role.permissions()) {
    if (!etcdserverpb::Permission::Type_IsValid(permission.permtype())) return std::nullopt;
    items.push_back(mvcc::encode_permission(permission));
  }
  return items;
}

/// etcd orders its records by revision, and keeps the index by key only in memory. That index is
/// rebuilt here by sorting. It tells which records are current, and becomes the rows of the keys.
class FileImporter final : public Importer {
 public:
  FileImporter(env::Environment& env, env::File& file, const ImportOptions& options)
      : database_(file),
        newest_(env, options.temporary_directory, options.sort_buffer_bytes),
        attached_(env, options.temporary_directory, options.sort_buffer_bytes) {}

  Status open_database() { return database_.open(); }

  Status check_and_index() {
    MR_RETURN_IF_ERROR(read_metadata());
    MR_RETURN_IF_ERROR(read_leases());
    MR_RETURN_IF_ERROR(sort_changes());
    MR_RETURN_IF_ERROR(find_current_versions());
    const auto count = [this](std::string_view key, std::string_view row) {
      contents_.bytes_used += key.size() + row.size();
      return Status::ok();
    };
    MR_RETURN_IF_ERROR(visit_leases(count));
    MR_RETURN_IF_ERROR(visit_names(Table::kRoles, count));
    return visit_names(Table::kUsers, count);
  }

  const Contents& contents() const override { return contents_; }

  Status for_each_row(Visit visit) override {
    MR_RETURN_IF_ERROR(attached_.for_each(visit));
    MR_RETURN_IF_ERROR(visit_history(visit));
    MR_RETURN_IF_ERROR(for_each_live_key([&](std::string_view key, const Newest& newest) {
      return visit(mvcc::row_key(Table::kKeys, key),
                   mvcc::encode_head(with_known_lease(newest.head)));
    }));
    MR_RETURN_IF_ERROR(visit_leases(visit));
    const mvcc::Meta meta{.revision = contents_.revision,
                          .compacted = contents_.revision,
                          .released = {contents_.revision + 1, 0},
                          .buried = {contents_.revision, 0},
                          .bytes_used = contents_.bytes_used,
                          .leases = leases_.size(),
                          .renewals = leases_.size()};
    MR_RETURN_IF_ERROR(visit(mvcc::row_key(Table::kMeta), mvcc::encode_meta(meta)));
    MR_RETURN_IF_ERROR(visit_names(Table::kRoles, visit));
    return visit_names(Table::kUsers, visit);
  }

 private:
  /// What `newest_` has for a key, unless its last change is a deletion.
  struct Newest {
    uint32_t record = 0;  ///< Counts the records of kKeyBucket.
    uint32_t value_bytes = 0;
    mvcc::Head head;
  };

  Status read_metadata() {
    bool was_used_by_etcd = false;
    bool was_compacted = false;
    const auto take_meta = [&](std::string_view key, std::string_view value) -> Status {
      was_used_by_etcd |= key == "consistent_index";
      if (key == "storageVersion" && !is_known_storage_version(value)) {
        return {StatusCode::kUnsupported,
                "the snapshot has the storage version " + in_quotes(value) +
                    ", but only etcd 3.4 to 3.7 are supported; use a newer multiraftctl, or "
                    "downgrade etcd and save a new snapshot"};
      }
      if (key != kFinishedCompaction && key != kScheduledCompaction) return Status::ok();
      // A compaction can remove the record of the current revision, if that is a deletion.
      const std::optional<RevisionKey> mark = decode_revision(value);
      if (!mark) return damaged("its compacted revision is not valid");
      contents_.revision = std::max(contents_.revision, mark->position.revision);
      was_compacted |= mark->position.revision > 0;
      return Status::ok();
    };
    const auto take_auth = [this](std::string_view key, std::string_view value) {
      contents_.has_auth_enabled |= key == "authEnabled" && value == "\1";
      return Status::ok();
    };
    const auto take_settings = [this](std::string_view key, std::string_view value) {
      if (value.size() > kSmallRecordBytesMax) return damaged("its settings are too long");
      if (key == kSettingsKey) contents_.settings = value;
      return Status::ok();
    };
    MR_RETURN_IF_ERROR(for_each_in_required(kMetaBucket, take_meta));
    MR_RETURN_IF_ERROR(database_.for_each(kAuthBucket, take_auth).status());
    // The export of a store always has a compaction mark.
    contents_.may_rely_on_auto_compaction = was_used_by_etcd && was_compacted;
    // An etcd that was restored from a store still carries the port and the CA that the store had.
    if (was_used_by_etcd) return Status::ok();
    return database_.for_each(kStoreBucket, take_settings).status();
  }

  Status for_each_in_required(std::string_view bucket, Visit visit) const {
    const Result<bool> exists = database_.for_each(bucket, visit);
    if (!exists || *exists) return exists.status();
    return {StatusCode::kCorruption,
            "this bbolt database is not a snapshot of etcd, because it has no bucket " +
                in_quotes(bucket)};
  }

  Status read_leases() {
    const auto take = [this](std::string_view key, std::string_view value) {
      etcdstoragepb::Lease lease;
      if (value.size() > kSmallRecordBytesMax || !parse_record(value, lease) || lease.id() == 0 ||
          mvcc::lease_key(lease.id()).substr(1) != key) {
        return damaged("the record of a lease is malformed");
      }
      const int64_t ttl_s =
          std::clamp(lease.ttl(), etcd_api::kLeaseSecondsMin, etcd_api::kLeaseSecondsMax);
      const mvcc::LeaseRow row{{lease.id(), ttl_s, leases_.size() + 1}};
      leases_.emplace(static_cast<uint64_t>(lease.id()), row);
      return check_limit(leases_.size(), mvcc::kLeasesMax, [] { return "the number of leases"; });
    };
    return database_.for_each(kLeaseBucket, take).status();
  }

  Status sort_changes() {
    const size_t row_overhead = mvcc::history_key({}).size() + mvcc::encode_version({}).size();
    uint32_t records = 0;
    const auto take = [&](std::string_view key, std::string_view value) -> Status {
      const uint32_t record = records++;
      MR_RETURN_IF_ERROR(
          check_limit(records, kRecordsMax, [] { return "the number of versions"; }));
      changes_checksum_ = crc32c(value, crc32c(key, changes_checksum_));
      Result<mvcc::Version> change = decode_change(key, value);
      if (!change) return change.status();
      mvcc::Head& head = change->head;
      contents_.revision = std::max(contents_.revision, head.position.revision);
      if (!head.exists()) return newest_.add(sort_key(change->key), {});
      const auto value_bytes = static_cast<uint32_t>(change->value.size());
      head.history_bytes = static_cast<uint32_t>(row_overhead + change->key.size() + value_bytes);
      return newest_.add(sort_key(change->key),
                         encode_fields(record, value_bytes) + mvcc::encode_head(head));
    };
    MR_RETURN_IF_ERROR(for_each_in_required(kKeyBucket, take));
    is_current_.resize(records);
    return Status::ok();
  }

  Status for_each_live_key(absl::FunctionRef<Status(std::string_view, const Newest&)> visit) {
    return newest_.for_each([&](std::string_view key, std::string_view value) -> Status {
      if (value.empty()) return Status::ok();
      ByteReader in(value);
      const uint32_t record = in.u32();
      const uint32_t value_bytes = in.u32();
      const std::optional<mvcc::Head> head = mvcc::decode_head(in.bytes(in.remaining()));
      if (!head || record >= is_current_.size()) {
        return {StatusCode::kIoError, "a temporary file is damaged; set TMPDIR to another disk"};
      }
      return visit(key, {record, value_bytes, *head});
    });
  }

  Status find_current_versions() {
    const size_t row_overhead = mvcc::row_key(Table::kKeys).size() + mvcc::encode_head({}).size();
    return for_each_live_key([&](std::string_view key, const Newest& newest) -> Status {
      MR_RETURN_IF_ERROR(check_limit(key.size(), etcd_api::kKeyBytesMax,
                                     [&] { return "the length of the key " + in_quotes(key); }));
      MR_RETURN_IF_ERROR(
          check_limit(newest.value_bytes, etcd_api::kRequestBytesMax - key.size(),
                      [&] { return "the size in bytes of the value of " + in_quotes(key); }));
      contents_.largest_value_bytes = std::max(contents_.largest_value_bytes, newest.value_bytes);
      if (key == kKubernetesCompactionKey) contents_.may_rely_on_auto_compaction = false;
      is_current_[newest.record] = true;
      contents_.bytes_used += newest.head.history_bytes + row_overhead + key.size();
      return newest.head.lease == 0 ? Status::ok() : attach(key, newest.head.lease);
    });
  }

  Status attach(std::string_view key, int64_t id) {
    const auto found = leases_.find(static_cast<uint64_t>(id));
    if (found == leases_.end()) {
      ++contents_.keys_without_lease;
      return Status::ok();
    }
    mvcc::LeaseRow& lease = found->second;
    ++lease.keys;
    lease.key_bytes += key.size();
    MR_RETURN_IF_ERROR(check_limit(lease.keys, mvcc::kChangedKeysMax, [id] {
      return absl::StrCat("the number of keys of lease ", absl::Hex(id));
    }));
    MR_RETURN_IF_ERROR(check_limit(lease.key_bytes, mvcc::kLeaseKeyBytesMax, [id] {
      return absl::StrCat("the total length of the keys of lease ", absl::Hex(id));
    }));
    const std::string row_key = mvcc::attached_key(id, key);
    contents_.bytes_used += row_key.size() + mvcc::kAttachedRow.size();
    return attached_.add(row_key, mvcc::kAttachedRow);
  }

  mvcc::Head with_known_lease(mvcc::Head head) const {
    if (head.lease != 0 && !leases_.contains(static_cast<uint64_t>(head.lease))) head.lease = 0;
    return head;
  }

  Status visit_history(Visit visit) const {
    size_t records = 0;
    uint32_t checksum = 0;
    const auto take = [&](std::string_view key, std::string_view value) -> Status {
      const size_t record = records++;
      checksum = crc32c(value, crc32c(key, checksum));
      if (record >= is_current_.size() || !is_current_[record]) return Status::ok();
      Result<mvcc::Version> version = decode_change(key, value);
      if (!version) return version.status();
      if (version->key.size() > etcd_api::kKeyBytesMax ||
          version->value.size() > etcd_api::kRequestBytesMax) {
        return damaged(kChangedMeanwhile);
      }
      version->head = with_known_lease(version->head);
      return visit(mvcc::history_key(version->head.position), mvcc::encode_version(*version));
    };
    MR_RETURN_IF_ERROR(for_each_in_required(kKeyBucket, take));
    return checksum == changes_checksum_ ? Status::ok() : damaged(kChangedMeanwhile);
  }

  Status visit_leases(Visit visit) const {
    for (const auto& [id, row] : leases_) {
      MR_RETURN_IF_ERROR(visit(mvcc::lease_key(row.lease.id), mvcc::encode_lease(row)));
    }
    return Status::ok();
  }

  Status visit_names(Table table, Visit visit) const {
    const std::string kind = table == Table::kUsers ? "user" : "role";
    size_t names = 0;
    const auto take = [&](std::string_view name, std::string_view record) -> Status {
      const std::string subject = kind + " " + in_quotes(name);
      const auto its_size = [&] { return "the size in bytes of " + subject; };
      MR_RETURN_IF_ERROR(
          check_limit(++names, mvcc::kNamesMax, [&] { return "the number of " + kind + "s"; }));
      MR_RETURN_IF_ERROR(check_limit(name.size(), etcd_api::kKeyBytesMax,
                                     [&] { return "the length of the name of " + subject; }));
      if (record.size() > kSmallRecordBytesMax)
        return check_limit(record.size(), mvcc::kListBytesMax, its_size);
      const auto items = items_of(table, record);
      if (!items) return damaged("the record of " + subject + " is malformed");
      const std::string row = mvcc::encode_list(*items);
      MR_RETURN_IF_ERROR(check_limit(row.size(), mvcc::kListBytesMax, its_size));
      return visit(mvcc::row_key(table, name), row);
    };
    return database_.for_each(table == Table::kUsers ? kUsersBucket : kRolesBucket, take).status();
  }

  static constexpr std::string_view kChangedMeanwhile = "it has changed since it was checked";

  BoltReader database_;
  Contents contents_;
  std::map<uint64_t, mvcc::LeaseRow> leases_;  ///< The ids are unsigned, as in the order of rows.
  env::ExternalSorter newest_;
  env::ExternalSorter attached_;  ///< The rows of Table::kAttached.
  std::vector<bool> is_current_;  ///< For each record of kKeyBucket.
  uint32_t changes_checksum_ = 0;
};

}  // namespace

bool has_etcd_format(std::string_view start) {
  start = start.substr(0, kPageHeaderBytes + sizeof kBoltMagic);
  // Either sign is enough, so that a file with a damaged start is still reported as damaged.
  return start.starts_with(encode_page_header({0, PageType::kMeta})) ||
         start.ends_with(encode_fields(uint32_t{0}, kBoltMagic));
}

Result<std::unique_ptr<Importer>> Importer::open(env::Environment& env, env::File& file,
                                                 const ImportOptions& options) {
  const Result<uint64_t> size = file.size();
  if (!size) return size.status();
  MR_RETURN_IF_ERROR(
      check_limit(*size, kFileBytesMax, [] { return "the size in bytes of the database"; }));
  auto importer = std::make_unique<FileImporter>(env, file, options);
  MR_RETURN_IF_ERROR(importer->open_database());
  if (!options.skips_hash_check) MR_RETURN_IF_ERROR(check_hash(file, *size));
  MR_RETURN_IF_ERROR(importer->check_and_index());
  return std::unique_ptr<Importer>(std::move(importer));
}

}  // namespace multiraft::etcd_snapshot
