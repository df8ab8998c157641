#include "etcd/snapshot/exporter.h"

#include <iterator>

#include "base/assert.h"
#include "etcd/api/storage.pb.h"
#include "etcd/mvcc/reads.h"
#include "etcd/mvcc/rows.h"
#include "etcd/snapshot/schema.h"

namespace multiraft::etcd_snapshot {
namespace {

/// The rows of each of these tables are already in the order that its bucket needs.
constexpr std::pair<mvcc::Table, std::string_view> kBucketOfTable[] = {
    {mvcc::Table::kHistory, kKeyBucket},
    {mvcc::Table::kLeases, kLeaseBucket},
    {mvcc::Table::kRoles, kRolesBucket},
    {mvcc::Table::kUsers, kUsersBucket}};
/// etcdutl fails if the buckets of the membership are missing.
constexpr std::string_view kEmptyBuckets[] = {"alarm", kAuthBucket, "cluster", "members",
                                              "members_removed"};

Status damaged_row() { return {StatusCode::kCorruption, "a row of the store does not decode"}; }

std::optional<std::string> lease_record(std::string_view key, std::string_view row) {
  const std::optional<int64_t> id = mvcc::lease_of(key);
  if (!id) return std::nullopt;
  const std::optional<mvcc::LeaseRow> found = mvcc::decode_lease(*id, row);
  if (!found) return std::nullopt;
  etcdstoragepb::Lease lease;
  lease.set_id(*id);
  lease.set_ttl(found->lease.ttl_s);
  return lease.SerializeAsString();
}

std::optional<std::string> role_record(std::string_view name, std::string_view row) {
  const auto items = mvcc::decode_list(row);
  if (!items) return std::nullopt;
  etcdstoragepb::Role role;
  role.set_name(std::string(name));
  for (const std::string& item : *items) {
    const auto permission = mvcc::decode_permission(item);
    if (!permission) return std::nullopt;
    *role.add_permissions() = *permission;
  }
  return role.SerializeAsString();
}

std::optional<std::string> user_record(std::string_view name, std::string_view row) {
  const auto roles = mvcc::decode_list(row);
  if (!roles) return std::nullopt;
  etcdstoragepb::User user;
  user.set_name(std::string(name));
  for (const std::string& role : *roles) user.add_roles(role);
  // No password matches the missing hash. With this option set, the user could never get one.
  user.mutable_options()->set_no_password(false);
  return user.SerializeAsString();
}

}  // namespace

Result<std::string> Exporter::step(kv::StoreRows& rows) {
  MR_ASSERT(!is_done_);
  if (revision_ == 0) {
    const Result<mvcc::Meta> meta = mvcc::read_meta(rows);
    if (!meta) return meta.status();
    if (meta->revision == 0) return Status(StatusCode::kUnavailable, "the store is not set up yet");
    revision_ = meta->revision;
  }
  std::string out;
  if (pass_.table < std::size(kBucketOfTable)) {
    MR_RETURN_IF_ERROR(copy_rows(rows, out));
    return layout_ ? std::move(out) : std::string();
  }
  const BoltLayout layout = end_pass(out);
  if (!layout_) {
    layout_ = layout;
    pass_ = {};
    return first_pages(layout);
  }
  if (layout != *layout_)
    return Status(StatusCode::kInternal, "the rows changed during the export");
  is_done_ = true;
  return out;
}

Status Exporter::copy_rows(kv::StoreRows& rows, std::string& out) {
  const mvcc::Table table = kBucketOfTable[pass_.table].first;
  const auto add = [&](std::string_view key, std::string_view row) {
    if (table == mvcc::Table::kHistory) return add_version(rows, key, row, out);
    const std::string_view name = key.substr(1);
    std::optional<std::string> record;
    if (table == mvcc::Table::kLeases) record = lease_record(key, row);
    if (table == mvcc::Table::kRoles) record = role_record(name, row);
    if (table == mvcc::Table::kUsers) record = user_record(name, row);
    if (!record || name.empty()) return damaged_row();
    pass_.writer.add(name, std::move(*record), out);
    return Status::ok();
  };
  const std::string start = pass_.next_row.empty() ? mvcc::row_key(table) : pass_.next_row;
  pass_.next_row.clear();
  Status added;
  size_t count = 0;
  size_t bytes = 0;
  const auto visit = [&](std::string_view key, std::string_view row) {
    added = add(key, row);
    bytes += key.size() + row.size();
    if (++count == kStepRows || bytes >= kStepBytes) pass_.next_row = std::string(key) + '\0';
    return added.is_ok() && pass_.next_row.empty();
  };
  MR_RETURN_IF_ERROR(rows.scan(start, mvcc::table_end(table), visit));
  if (!added || !pass_.next_row.empty()) return added;

  // etcdutl takes the revision from the last record. Without an empty one at the current revision,
  // `--bump-revision` would count from an old revision, and might not raise it at all.
  if (table == mvcc::Table::kHistory && pass_.last_revision < revision_) {
    pass_.writer.add(encode_revision({revision_, 0}), {}, out);
  }
  pass_.writer.end_bucket(kBucketOfTable[pass_.table++].second, out);
  return Status::ok();
}

Status Exporter::add_version(kv::StoreRows& rows, std::string_view key, std::string_view row,
                             std::string& out) {
  const std::optional<mvcc::Position> position = mvcc::position_of(key);
  if (!position) return damaged_row();
  const std::optional<mvcc::Version> version = mvcc::decode_version(*position, row);
  if (!version) return damaged_row();
  mvccpb::KeyValue record;
  if (!version->head.exists()) {
    // etcd lets a watch begin at the compacted revision, so it needs the deletions of that one.
    if (position->revision != revision_) return Status::ok();
    record.set_key(std::string(version->key));
    pass_.writer.add(encode_revision(*position) + 't', record.SerializeAsString(), out);
    pass_.last_revision = revision_;
    return Status::ok();
  }
  const Result<std::string_view> found = rows.find(mvcc::row_key(mvcc::Table::kKeys, version->key));
  if (!found) return found.status();
  const std::optional<mvcc::Head> newest = mvcc::decode_head(*found);
  if (!newest) return damaged_row();
  if (newest->position != *position) return Status::ok();

  record.set_key(std::string(version->key));
  record.set_create_revision(newest->create_revision);
  record.set_mod_revision(position->revision);
  record.set_version(newest->version);
  record.set_value(std::string(version->value));
  record.set_lease(newest->lease);
  pass_.writer.add(encode_revision(*position), record.SerializeAsString(), out);
  pass_.last_revision = position->revision;
  return Status::ok();
}

BoltLayout Exporter::end_pass(std::string& out) {
  BoltWriter& writer = pass_.writer;
  writer.add(kFinishedCompaction, encode_revision({revision_, 0}), out);
  writer.add(kScheduledCompaction, encode_revision({revision_, 0}), out);
  writer.end_bucket(kMetaBucket, out);
  writer.add(kSettingsKey, settings_, out);
  writer.end_bucket(kStoreBucket, out);
  for (const std::string_view name : kEmptyBuckets) writer.end_bucket(name, out);
  return writer.finish(out);
}

}  // namespace multiraft::etcd_snapshot
