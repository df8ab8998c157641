#include "backup/set_aside.h"

#include <memory>
#include <utility>

#include "backup/archive_writer.h"
#include "backup/state_reader.h"
#include "base/range_groups.h"
#include "client/api/groups.h"

namespace multiraft::backup {
namespace {

/// Passes the response to `reader`, and then to `copy`.
Status download_state(client::Client& client, const std::string& target, StateReader& reader,
                      storage::ByteSink copy) {
  client::Request request;
  request.target = target;
  Status taken;
  const auto response = client.call(std::move(request), [&](std::string_view bytes) {
    taken = reader.append(bytes);
    if (taken) taken = copy(bytes);
    return taken.is_ok();
  });
  MR_RETURN_IF_ERROR(taken);
  if (!response) return response.status();
  if (response->status != 200) return client_api::status_of(response);
  return reader.finish();
}

Result<ArchiveFile> download_file(client::Client& client, const std::string& target,
                                  ArchiveWriter& writer, StateReader& reader) {
  std::string name;
  std::string unwritten;  // The name of the file is known only after the header.
  std::unique_ptr<storage::FileWriter> file;
  MR_RETURN_IF_ERROR(download_state(client, target, reader, [&](std::string_view bytes) {
    if (file) return file->append(bytes);
    unwritten += bytes;
    if (reader.header() == nullptr) return Status::ok();
    const GroupId group = reader.header()->group;
    name = is_range_group(group) ? "range-1" : "group-" + to_string(group);
    if (group == registry::kRegistryGroup) name = kRegistryFile;
    auto created = writer.create(name);
    if (!created) return created.status();
    file = std::move(*created);
    return file->append(unwritten);
  }));
  MR_RETURN_IF_ERROR(writer.commit(*file));
  return reader.as_file(name);
}

}  // namespace

Status read_set_aside(client::Client& client, const std::string& target, const KeySink& sink) {
  std::optional<bool> is_store;
  StateReader reader([&](const kv::Record& record) -> Status {
    if (!is_store) is_store = reader.summary().header.store.has_value();
    if (*is_store) return {StatusCode::kCancelled, "its rows are not keys"};
    if (record.space != kv::Space::kData) return Status::ok();
    const std::optional<kv::StoredValue> value = kv::decode_stored(record.stored);
    if (!value) return {StatusCode::kCorruption, "a value is malformed"};
    sink(record.key, *value);
    return Status::ok();
  });
  Status read =
      download_state(client, target, reader, [](std::string_view) { return Status::ok(); });
  if (!is_store.value_or(false)) return read;
  return {StatusCode::kConflict,
          "this is the copy of an etcd store. To read it, use set-aside export, and create a new "
          "store from the exported file with group restore"};
}

Result<ArchiveFile> export_set_aside(client::Client& client, const std::string& target,
                                     env::Environment& env, const std::string& directory) {
  const auto files = storage::open_directory(env, directory);
  ArchiveWriter writer(*files, std::to_string(env.random_u64()),
                       ArchiveWriter::Place::kReusableWithUsualNames);
  MR_RETURN_IF_ERROR(writer.begin());
  // The copy comes first, so that a wrong id leaves the directory usable.
  StateReader state;
  const auto copy = download_file(client, target, writer, state);
  if (!copy) return copy;
  StateReader cluster;
  const auto registry_file =
      download_file(client, client_api::download_group("0").request.target, writer, cluster);
  if (!registry_file) return registry_file;
  if (registry_file->group != registry::kRegistryGroup) {
    return Status(StatusCode::kInternal,
                  "the node has sent another group in place of the registry");
  }
  const auto now_ms = static_cast<uint64_t>(env.clock().wall_ns() / env::kMillisecond);
  Archive archive{cluster.registry().cluster(), now_ms, {*registry_file, *copy}};
  for (const registry::GroupRecord* group : cluster.registry().groups()) {
    if (group->id == registry::kRegistryGroup || group->is_reserved()) continue;
    if (group->id != copy->group) archive.missing.push_back(group->id);
  }
  MR_RETURN_IF_ERROR(writer.finish(archive));
  return copy;
}

}  // namespace multiraft::backup
