#include "backup/set_aside.h"

#include <span>
#include <utility>

#include "backup/answers.h"
#include "backup/state_reader.h"
#include "base/range_groups.h"

namespace multiraft::backup {
namespace {

/// Passes the response to `reader`, and to `file` unless that is null. Returns its length.
Result<uint64_t> download_state(client::Client& client, const std::string& target,
                                StateReader& reader, env::File* file) {
  client::Request request;
  request.target = target;
  Status taken;
  uint64_t length = 0;
  const auto response = client.call(std::move(request), [&](std::string_view bytes) {
    taken = reader.append(bytes);
    if (taken && file) taken = file->write_at(length, std::span(&bytes, 1));
    length += bytes.size();
    return taken.is_ok();
  });
  MR_RETURN_IF_ERROR(taken);
  if (!response) return response.status();
  if (response->status != 200) return problem_of(*response);
  MR_RETURN_IF_ERROR(reader.finish());
  return length;
}

Result<ArchiveFile> download_file(client::Client& client, const std::string& target,
                                  env::FileSystem& fs, const std::string& directory,
                                  StateReader& reader) {
  // The group is known only afterwards. No backup has this name, but begin_archive() cleans it up.
  const std::string temporary = directory + "/group-0";
  const auto file = fs.open(temporary, env::OpenMode::kCreateNew);
  if (!file) return file.status();
  const Result<uint64_t> bytes = download_state(client, target, reader, file->get());
  if (!bytes) return bytes.status();
  MR_RETURN_IF_ERROR((*file)->sync_all());
  const GroupId group = reader.summary().header.group;
  std::string name = is_range_group(group) ? "range-1" : "group-" + to_string(group);
  if (group == registry::kRegistryGroup) name = kRegistryFile;
  MR_RETURN_IF_ERROR(fs.rename(temporary, directory + "/" + name));
  return ArchiveFile{name, group, *bytes, reader.summary().revision()};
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
  const Result<uint64_t> read = download_state(client, target, reader, nullptr);
  if (!is_store.value_or(false)) return read.status();
  return {StatusCode::kConflict,
          "this is the copy of an etcd store. To read it, use set-aside export, and create a new "
          "store from the exported file with group restore"};
}

Result<ArchiveFile> export_set_aside(client::Client& client, const std::string& target,
                                     env::FileSystem& fs, const std::string& directory,
                                     uint64_t now_ms) {
  MR_RETURN_IF_ERROR(begin_archive(fs, directory));
  StateReader cluster;
  const auto registry_file = download_file(client, "/v1/groups/0/backup", fs, directory, cluster);
  if (!registry_file) return registry_file;
  if (registry_file->group != registry::kRegistryGroup) {
    return Status(StatusCode::kInternal,
                  "the node has sent another group in place of the registry");
  }
  StateReader state;
  const auto copy = download_file(client, target, fs, directory, state);
  if (!copy) return copy;
  Archive archive{cluster.registry().cluster(), now_ms, {*registry_file, *copy}};
  for (const registry::GroupRecord* group : cluster.registry().groups()) {
    if (group->id == registry::kRegistryGroup || group->is_reserved()) continue;
    if (group->id != copy->group) archive.missing.push_back(group->id);
  }
  MR_RETURN_IF_ERROR(finish_archive(fs, directory, archive));
  return copy;
}

}  // namespace multiraft::backup
