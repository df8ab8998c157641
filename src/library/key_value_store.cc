#include "multiraft/key_value_store.h"

#include <utility>

#include "env/posix/host_process.h"
#include "kv/command.h"
#include "kv/kv_engine.h"
#include "kv/outcome.h"
#include "library/engine_binding.h"
#include "library/key_calls.h"

namespace multiraft {
namespace {

using library::check_key;
using library::status_of_code;

Result<kv::Outcome> write(NodeHost& host, GroupId group, const SharedBytes& command) {
  ProposalResult proposed = host.propose(group, command.view());
  if (!proposed.status) return proposed.status;
  auto outcome = kv::decode_outcome(proposed.result, proposed.index);
  if (!outcome) return outcome.status();
  MR_RETURN_IF_ERROR(status_of_code(outcome->code));
  return outcome;
}

Result<uint64_t> put_with(NodeHost& host, GroupId group, std::string_view key,
                          std::string_view value, const kv::WriteOptions& options) {
  MR_RETURN_IF_ERROR(check_key(key));
  MR_RETURN_IF_ERROR(library::check_value(value));
  const auto outcome = write(host, group, kv::encode_put(key, value, options));
  if (!outcome) return outcome.status();
  return outcome->revision.value;
}

/// Gives access to the state as of this call or later. The caller's thread can wait for the disk.
Result<std::shared_ptr<const kv::KvReader>> reader(NodeHost& host, GroupId group,
                                                   Consistency consistency) {
  return host.read<kv::KvStateMachine>(
      group, consistency, [](const kv::KvStateMachine& machine) { return machine.reader(); });
}

KeyValue to_key_value(std::string key, const SharedBytes& value, kv::Revision revision) {
  return {std::move(key), std::string(value.view()), revision.value};
}

}  // namespace

Result<std::unique_ptr<StateMachineEngine>> key_value_engine(const KeyValueEngineOptions& options) {
  if (options.directory.empty()) {
    return std::unique_ptr<StateMachineEngine>(kv::make_memory_engine());
  }
  env::enter_host_process();
  kv::RocksOptions rocks;
  rocks.directory = options.directory;
  MR_RETURN_IF_ERROR(env::make_absolute(rocks.directory));
  rocks.block_cache_bytes = options.cache_bytes;
  auto engine = kv::make_rocksdb_engine(rocks);
  if (!engine) return engine.status();
  return std::unique_ptr<StateMachineEngine>(
      std::make_unique<library::EngineOnDisk>(std::move(*engine), rocks.directory));
}

Result<uint64_t> KeyValueStore::put(std::string_view key, std::string_view value) {
  return put_with(host_, group_, key, value, {});
}

Result<uint64_t> KeyValueStore::put_if(std::string_view key, std::string_view value,
                                       uint64_t revision) {
  return put_with(host_, group_, key, value, {library::condition_for(revision)});
}

Result<bool> KeyValueStore::erase(std::string_view key) {
  MR_RETURN_IF_ERROR(check_key(key));
  const auto outcome = write(host_, group_, kv::encode_delete(key));
  if (!outcome) return outcome.status();
  return outcome->code == kv::ResultCode::kApplied;
}

Result<std::optional<KeyValue>> KeyValueStore::get(std::string_view key,
                                                   Consistency consistency) const {
  MR_RETURN_IF_ERROR(check_key(key));
  const auto keys = reader(host_, group_, consistency);
  if (!keys) return keys.status();
  const auto found = (*keys)->get(key);
  if (!found) return found.status();
  if (!*found) return std::optional<KeyValue>();
  return std::optional(to_key_value(std::string(key), (*found)->value, (*found)->revision));
}

Result<std::vector<KeyValue>> KeyValueStore::scan(std::string_view start, std::string_view end,
                                                  size_t limit, Consistency consistency) const {
  const auto keys = reader(host_, group_, consistency);
  if (!keys) return keys.status();
  kv::ScanRequest request;
  request.start = start;
  request.end = end;
  request.items_max = limit;
  auto page = (*keys)->scan(request);
  if (!page) return page.status();
  std::vector<KeyValue> items;
  for (kv::KvItem& item : page->items) {
    items.push_back(to_key_value(std::move(item.key), item.value, item.revision));
  }
  return items;
}

}  // namespace multiraft
