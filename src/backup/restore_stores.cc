// The part of Restorer for etcd stores. A store is created closed, gets its rows like any group,
// and is opened at the end. It has a new id then, and so its revision jumps before it serves.

#include <boost/json/array.hpp>
#include <boost/json/object.hpp>
#include <boost/json/parse.hpp>
#include <ranges>

#include "backup/answers.h"
#include "backup/restore.h"
#include "base/feature.h"
#include "client/api/groups.h"
#include "etcd/mvcc/rows.h"
#include "kv/revision_floor.h"
#include "kv/snapshot_format.h"
#include "kv/stored_value.h"

namespace multiraft::backup {
namespace {

/// For a store that a partial backup lacks: where it would jump to, had it been saved when empty.
uint64_t first_revision_after_loss(uint64_t first_revision, uint64_t now_ms) {
  const uint64_t by_clock = kv::store_revision_by_clock(now_ms).value;
  return std::min(by_clock > first_revision ? by_clock : first_revision + kv::kRevisionsSkipped,
                  registry::StoreSettings::kFirstRevisionMax);
}

boost::json::object closed_store_json(const registry::StoreSettings& settings) {
  boost::json::object store{{"port", settings.port},
                            {"quota_bytes", settings.quota_bytes},
                            {"compact_after_s", settings.compact_after_s},
                            {"progress_s", settings.progress_s},
                            {"first_revision", settings.first_revision},
                            {"requests_per_s", settings.requests_per_s},
                            {"client_ca", settings.client_ca},
                            {"restoring", true}};
  if (settings.chosen_limits) {
    store["max_txn_ops"] = settings.chosen_limits->max_txn_ops;
    store["max_request_bytes"] = settings.chosen_limits->max_request_bytes;
  }
  return store;
}

/// The response comes before the client gives up; the leader may come later.
client::Request store_creation(boost::json::object group, boost::json::object store) {
  group["etcd"] = std::move(store);
  return client_api::create_group(group).with_parameter("wait", "500ms").request;
}

client::Request store_change(GroupId store, const boost::json::object& settings) {
  return client_api::change_group(to_string(store), boost::json::object{{"etcd", settings}})
      .request;
}

bool lacks_client_ca(client::Client& cluster, GroupId store) {
  const auto group = send(cluster, client_api::get_group(to_string(store)));
  return group->etcd && !group->etcd->client_ca;
}

/// The number and the checksum of the first rows of a store.
struct RowDigest {
  uint64_t rows = 0;
  uint64_t checksum = 0;
};

RecordSink digesting_sink(RowDigest& digest, uint64_t rows_max) {
  return [&digest, rows_max](const kv::Record& record) {
    if (record.space != kv::Space::kData || digest.rows == rows_max) return Status::ok();
    ++digest.rows;
    digest.checksum = kv::crc64(record.stored, kv::crc64(record.key, digest.checksum));
    return Status::ok();
  };
}

Status read_store(client::Client& client, GroupId store, RecordSink sink) {
  StateReader store_reader(std::move(sink));
  Status received;
  const auto call = client_api::download_group(to_string(store)).with_parameter("forward", "1");
  const auto response = client.call(call.request, [&](std::string_view bytes) {
    received = store_reader.append(bytes);
    return received.is_ok();
  });
  if (!response) return response.status();
  if (response->status != 200) return client_api::status_of(response);
  if (!received) return received;
  return store_reader.finish();
}

/// The rows of two backups do not make a valid store. Rows are loaded in order, so a closed store
/// must hold the first rows of the file. A null `rows` stands for a file without rows.
Status check_loaded_rows(client::Client& client, GroupId store, const RowSource& rows) {
  RowDigest loaded;
  MR_RETURN_IF_ERROR(read_store(client, store, digesting_sink(loaded, UINT64_MAX)));
  RowDigest saved;
  if (rows) MR_RETURN_IF_ERROR(rows(digesting_sink(saved, loaded.rows)));
  if (saved.rows == loaded.rows && saved.checksum == loaded.checksum) return Status::ok();
  return {
      StatusCode::kConflict,
      "store " + to_string(store) +
          " holds a part of another backup. Continue with that backup, or delete the store first"};
}

/// Passes on the rows of a store's history, oldest first.
RecordSink history_sink(std::function<void(const mvcc::Version&, std::string_view row)> visit) {
  return [visit = std::move(visit)](const kv::Record& record) {
    const bool is_history = record.key.starts_with(static_cast<char>(mvcc::Table::kHistory));
    if (record.space != kv::Space::kData || !is_history) return Status::ok();
    const std::optional<mvcc::Position> position = mvcc::position_of(record.key);
    const std::optional<kv::StoredValue> stored = kv::decode_stored(record.stored);
    if (!position || !stored) return Status::ok();
    if (const auto version = mvcc::decode_version(*position, stored->value)) {
      visit(*version, stored->value);
    }
    return Status::ok();
  };
}

/// Nothing records from which file a store was restored, but its history shows it: it has the last
/// value that was written before the file was saved, and its revision has jumped after that of the
/// file. The proof is gone once that value has been replaced and compacted.
Result<bool> is_restored_from(client::Client& client, GroupId store, const RowSource& rows) {
  int64_t last_revision = 0;
  mvcc::Position last_put{};
  std::string last_row;
  MR_RETURN_IF_ERROR(rows(history_sink([&](const mvcc::Version& version, std::string_view row) {
    last_revision = version.head.position.revision;
    if (!version.head.exists()) return;
    last_put = version.head.position;
    last_row = row;
  })));
  bool has_last_put = false;
  bool has_history = false;
  bool has_continued = false;
  const RecordSink compare = history_sink([&](const mvcc::Version& version, std::string_view row) {
    has_history = true;
    has_last_put |= version.head.position == last_put && row == last_row;
    has_continued |= version.head.position.revision == last_revision + 1;
  });
  MR_RETURN_IF_ERROR(read_store(client, store, compare));
  return last_row.empty() ? !has_history : has_last_put && !has_continued;
}

Status incomplete_store(const std::string& name) {
  return {StatusCode::kConflict,
          name +
              " was saved during its own restore, so keys may be missing. Restore the original "
              "file instead, or add --partial"};
}

/// A store that was created again or recovered during the load may lack rows that it acknowledged.
Status check_same_store(client::Client& client, GroupId store, const std::string& first_epoch) {
  const Result<std::string> epoch = ask_restore_epoch(client, store);
  if (!epoch) return epoch.status();
  // A store that another command has completed reports no epoch.
  if (first_epoch.empty() || epoch->empty() || *epoch == first_epoch) return Status::ok();
  return {StatusCode::kConflict,
          "store " + to_string(store) +
              " was created again or recovered during this restore, so it stays closed. Unless "
              "another command is restoring it, delete it and restore it again"};
}

Status check_settings(const boost::json::object& store, const StoreSnapshot& snapshot) {
  if (store.at("port").to_number<uint64_t>() == 0) {
    return {StatusCode::kInvalidArgument,
            "the file does not name a port for the store; choose one with --etcd-port"};
  }
  const boost::json::value* request_bytes = store.if_contains("max_request_bytes");
  if ((request_bytes != nullptr ? request_bytes->to_number<uint64_t>() : 0) <
      snapshot.request_bytes_min) {
    return {StatusCode::kTooLarge,
            "the snapshot has a value of " + std::to_string(snapshot.request_bytes_min) +
                " bytes, which clients could not write to the store again; set "
                "--max-request-bytes as it was in etcd, or to at most " +
                std::to_string(registry::RequestLimits::kRequestBytesMax)};
  }
  const auto quota_bytes = store.at("quota_bytes").to_number<uint64_t>();
  if (quota_bytes >= snapshot.quota_bytes_min) return Status::ok();
  return {StatusCode::kTooLarge,
          "the snapshot needs a quota of at least " + std::to_string(snapshot.quota_bytes_min) +
              " bytes, but the store would have " + std::to_string(quota_bytes) +
              "; set --quota-bytes, and leave room for new writes"};
}

}  // namespace

Status Restorer::find_stores(const registry::RegistryView& former) {
  std::map<GroupId, RowSource> rows;
  std::vector<ArchiveFile> files = archive_.files;
  std::erase_if(files, [](const ArchiveFile& file) { return !file.name.starts_with("group-"); });
  MR_RETURN_IF_ERROR(summarize(files));
  for (const ArchiveFile& file : files) {
    const std::optional<registry::StoreRecord>& store = summaries_.at(file.name).header.store;
    if (!store) continue;
    stores_[file.group] = store->settings;
    rows[file.group] = rows_of(file);
    MR_RETURN_IF_ERROR(check_whole(file.group, *store));
  }
  for (const GroupId group : archive_.missing) {
    const registry::StoreRecord* store = former.store(group);
    if (store == nullptr) continue;
    registry::StoreSettings& settings = stores_[group] = store->settings;
    settings.first_revision = first_revision_after_loss(settings.first_revision, floor_time_ms());
  }
  std::vector<GroupId> skipped;
  for (const auto& [group, settings] : stores_) {
    const Result<bool> is_needed =
        settings.port == 0 ? false : needs_restoration(group, rows[group]);
    if (!is_needed) return is_needed.status();
    if (!*is_needed) skipped.push_back(group);
  }
  for (const GroupId group : skipped) {
    stores_.erase(group);
    std::erase(archive_.missing, group);
    std::erase_if(archive_.files, [group](const ArchiveFile& file) { return file.group == group; });
  }
  return Status::ok();
}

Status Restorer::check_whole(GroupId store, const registry::StoreRecord& record) const {
  const std::string name = "store " + to_string(store);
  const bool accepts_partial = options_.accepts_partial || is_resumed();
  if (record.restoring && !accepts_partial) return incomplete_store(name);
  if (record.restoring) options_.warn(name + " was saved during its own restore");
  if (record.settings.port != 0) return Status::ok();
  const std::string advice =
      name + " has no port: restore its file with multiraftctl group restore --etcd-port";
  if (is_part() && !is_resumed()) return {StatusCode::kConflict, advice};
  if (!accepts_partial) return {StatusCode::kConflict, advice + ", and the rest with --partial"};
  options_.warn(advice);
  return Status::ok();
}

Result<bool> Restorer::needs_restoration(GroupId store, const RowSource& rows) {
  const Result<GroupKind> kind = ask_group_kind(client_, store);
  if (!kind) return kind.status();
  if (*kind == GroupKind::kMissing) return true;
  if (options_.goes_on && *kind == GroupKind::kRestoringStore) {
    // The first run of a recorded restore has checked the store.
    if (is_resumed()) return true;
    MR_RETURN_IF_ERROR(check_loaded_rows(client_, store, rows));
    return true;
  }
  // Rows cannot be merged into a store, so a restore that is asked for just that is refused.
  if (*kind == GroupKind::kOpenStore &&
      (is_resumed() || (options_.permissions.merges && !is_part()))) {
    options_.warn("store " + to_string(store) +
                  " is in use, so nothing is loaded into it. To replace it, delete it first");
    return false;
  }
  return Status(StatusCode::kConflict,
                "group " + to_string(store) + " exists, but an etcd store needs a new one. " +
                    (*kind == GroupKind::kRestoringStore
                         ? "If its restore was interrupted, resume it with --continue"
                         : "Delete it, or choose another number with multiraftctl group restore"));
}

Status Restorer::create_stores(const registry::RegistryView& former, Placer& placer) {
  for (const auto& [id, settings] : stores_) {
    const registry::GroupRecord* group = former.group(id);
    const Result<GroupKind> kind = ask_group_kind(client_, id);
    if (!kind) return kind.status();
    if (group == nullptr || *kind != GroupKind::kMissing) continue;
    MR_RETURN_IF_ERROR(
        apply(store_creation(placer.group_json(*group), closed_store_json(settings))));
  }
  return Status::ok();
}

void Restorer::collect_ports(const registry::RegistryView& saved) {
  saved_ports_.add(saved.former_ports().all());
  saved_ports_.add(std::ranges::to<std::vector>(*saved.stores() | std::views::keys));
}

Status Restorer::reserve_ports() {
  std::vector<uint32_t> ports = saved_ports_.all();
  // The registry records the port of a restored store automatically.
  for (const auto& [group, settings] : stores_) std::erase(ports, settings.port);
  if (ports.empty()) return Status::ok();
  const auto version = ask_cluster_version(client_);
  if (!version) return version.status();
  if (has_feature(*version, Feature::kRestoredPorts)) return journal_.reserve_ports(ports);
  // An unfinished upgrade must not stand between an operator and the data.
  options_.warn(
      "this cluster is below cluster version 7, so it cannot record the other ports that the saved "
      "stores have used, such as " +
      std::to_string(ports.front()) + ". Do not give them to new stores");
  return Status::ok();
}

Status Restorer::open_store(GroupId store) {
  const std::string& client_ca = stores_.at(store).client_ca;
  // An earlier run may have created the store with a CA that was withdrawn or left out since.
  if (is_resumed() &&
      (options_.permissions.omits_users || client_ca != saved_access_.client_cas.at(store)) &&
      !lacks_client_ca(client_, store)) {
    MR_RETURN_IF_ERROR(apply(store_change(store, {{"client_ca", client_ca}})));
  }
  if (!client_ca.empty() && lacks_client_ca(client_, store)) {
    options_.warn("store " + to_string(store) +
                  " was restored without its client_ca, which must not contain a CA of this "
                  "cluster's nodes or users. It admits nobody until you run multiraftctl group "
                  "set " +
                  to_string(store) + " --client-ca FILE");
  }
  return apply(store_change(store, {{"restoring", false}}));
}

Status Restorer::run(const StoreFile& file) {
  options_.progress("checking " + file.path);
  const Result<StoreSnapshot> snapshot = open_store_snapshot(env_, file.path, file.reading);
  if (!snapshot) return snapshot.status();
  floor_ = kv::revision_floor(snapshot->revision, now_ms());
  // A user who has mistyped the endpoint should not have to wait.
  const Result<GroupKind> kind = ask_group_kind(*direct_client_, file.group);
  if (!kind) return kind.status();
  if (options_.goes_on && *kind == GroupKind::kOpenStore) {
    const Result<bool> has_finished = is_restored_from(client_, file.group, snapshot->rows);
    if (!has_finished) return has_finished.status();
    if (*has_finished) {
      options_.warn("this restore has already finished, so nothing is loaded");
      return Status::ok();
    }
  }
  if (snapshot->is_incomplete && !options_.accepts_partial && *kind == GroupKind::kMissing) {
    return incomplete_store("the store in " + file.path);
  }
  const Result<bool> is_needed = needs_restoration(file.group, snapshot->rows);
  if (!is_needed || !*is_needed) return is_needed.status();

  boost::json::object store = closed_store_json(snapshot->settings);
  const boost::json::value given = boost::json::parse(file.settings_json);
  // The file does not say which cluster it is from.
  if (!snapshot->settings.client_ca.empty() && !given.as_object().contains("client_ca") &&
      !file.keeps_client_ca) {
    return {StatusCode::kConflict,
            file.path +
                " names the client CA of the saved store, so that store's certificates would work "
                "in the new one. To allow that, add --keep-client-ca. Otherwise give another CA "
                "with --client-ca"};
  }
  for (const auto& setting : given.as_object()) store[setting.key()] = setting.value();
  MR_RETURN_IF_ERROR(check_settings(store, *snapshot));
  if (!snapshot->warning.empty()) options_.warn(snapshot->warning);
  if (snapshot->may_rely_on_auto_compaction && !given.as_object().contains("compact_after_s")) {
    options_.warn(
        "this etcd has compacted its revisions, but a store does not compact by default and would "
        "reach its quota. If etcd ran with --auto-compaction-retention, run multiraftctl group "
        "set " +
        to_string(file.group) + " --compact-after DURATION");
  }
  const std::string client_ca(store["client_ca"].as_string());
  // The cluster refuses a number that is too large for a port.
  const auto port = static_cast<uint32_t>(store.at("port").to_number<uint64_t>());
  boost::json::array voters;
  for (const NodeId node : file.voters) voters.emplace_back(node.value);
  MR_RETURN_IF_ERROR(apply(store_creation(
      {{"id", file.group.value}, {"members", std::move(voters)}}, std::move(store))));
  const Result<std::string> epoch = ask_restore_epoch(client_, file.group);
  if (!epoch) return epoch.status();
  stores_[file.group] = snapshot->settings;
  stores_[file.group].client_ca = client_ca;
  stores_[file.group].port = port;
  if (snapshot->settings.port != 0) saved_ports_.add({&snapshot->settings.port, 1});
  MR_RETURN_IF_ERROR(reserve_ports());
  connect_to_nodes();
  MR_RETURN_IF_ERROR(load({{.group = file.group, .rows = snapshot->rows, .is_store = true}}));
  options_.progress("");
  MR_RETURN_IF_ERROR(check_same_store(client_, file.group, *epoch));
  return open_store(file.group);
}

}  // namespace multiraft::backup
