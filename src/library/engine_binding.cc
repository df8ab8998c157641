#include "library/engine_binding.h"

#include <algorithm>

#include "kv/kv_engine.h"

namespace multiraft::library {
namespace {

/// The file `engine` of a state directory has two lines: the kind of its engine, as the server has
/// it, and a random number. The file `state_dir_id` of an engine on disk has the same text.
constexpr const char* kBindingOfDirectory = "/engine";
constexpr const char* kBindingOfEngine = "/state_dir_id";

const EngineOnDisk* on_disk(const Options& options) {
  return dynamic_cast<const EngineOnDisk*>(options.state_machines.get());
}

std::string kind_of_engine(const Options& options) {
  if (on_disk(options) != nullptr) return "rocksdb";
  return dynamic_cast<kv::KvEngine*>(options.state_machines.get()) != nullptr ? "memory" : "own";
}

std::string describe_kind(const std::string& kind) {
  if (kind == "rocksdb") return "key_value_engine() with a directory";
  return kind == "memory" ? "key_value_engine() in memory" : "state machines of the application";
}

/// Empty if there is none.
Result<std::string> read_binding(env::FileSystem& fs, const std::string& path) {
  const Result<bool> exists = fs.exists(path);
  if (!exists) return exists.status();
  return *exists ? fs.read_file(path) : Result<std::string>(std::string());
}

/// True if the directory has logs, or has put them aside in give_up_replicas().
Result<bool> has_had_replicas(env::FileSystem& fs, const std::string& state_dir) {
  Result<bool> exists = fs.exists(state_dir + "/node");
  if (!exists || !*exists) return exists;
  const auto names = fs.list(state_dir);
  if (!names) return names.status();
  return std::any_of(names->begin(), names->end(), [](const std::string& name) {
    return name == "log" || name.starts_with("damaged-");
  });
}

/// False if the data in the engine cannot have come from this directory.
Result<bool> may_own_engine(env::FileSystem& fs, const Options& options,
                            const std::string& binding) {
  Result<bool> is_used = has_had_replicas(fs, options.state_dir);
  if (!is_used) return is_used;
  // The program says that the directory is lost, and that other nodes have the data.
  if (!*is_used) return options.replace_lost_disk;
  if (on_disk(options) == nullptr) return true;
  const auto of_engine = read_binding(fs, on_disk(options)->directory() + kBindingOfEngine);
  if (!of_engine) return of_engine.status();
  return of_engine->empty() || *of_engine == binding;
}

}  // namespace

StateMachineEngine& engine_of(const Options& options) {
  return on_disk(options) != nullptr ? on_disk(options)->engine() : *options.state_machines;
}

Status check_engine(env::FileSystem& fs, const Options& options) {
  if (!options.state_machines) return Status::ok();
  const Result<std::string> binding = read_binding(fs, options.state_dir + kBindingOfDirectory);
  if (!binding) return binding.status();
  const std::string made_for = binding->substr(0, binding->find('\n'));
  if (!made_for.empty() && made_for != kind_of_engine(options)) {
    return {StatusCode::kConflict, options.state_dir + " was made for " + describe_kind(made_for) +
                                       ", not for " + describe_kind(kind_of_engine(options)) +
                                       ". No data is lost: start the node as before"};
  }
  const Result<std::vector<GroupId>> groups = options.state_machines->groups();
  if (!groups || groups->empty()) return groups.status();
  const Result<bool> is_own = may_own_engine(fs, options, *binding);
  if (!is_own || *is_own) return is_own.status();
  return {StatusCode::kConflict,
          "the engine has data of group " + to_string(groups->front()) +
              " that does not belong to " + options.state_dir +
              ". No data is lost: correct Options::state_dir, or mount its volume. If that "
              "directory is lost and other nodes have the data, set join and replace_lost_disk; to "
              "start without the data, empty the engine"};
}

Status bind_engine(env::Environment& env, const Options& options) {
  if (!options.state_machines || options.log_in_memory) return Status::ok();
  env::FileSystem& fs = env.file_system();
  const std::string path = options.state_dir + kBindingOfDirectory;
  Result<std::string> binding = read_binding(fs, path);
  if (!binding) return binding.status();
  if (std::count(binding->begin(), binding->end(), '\n') < 2) {
    *binding = kind_of_engine(options) + "\n" + std::to_string(env.random_u64()) + "\n";
    MR_RETURN_IF_ERROR(fs.write_file_atomically(path, *binding));
  }
  if (on_disk(options) == nullptr) return Status::ok();
  const std::string mark = on_disk(options)->directory() + kBindingOfEngine;
  const Result<std::string> of_engine = read_binding(fs, mark);
  if (!of_engine || *of_engine == *binding) return of_engine.status();
  return fs.write_file_atomically(mark, *binding);
}

}  // namespace multiraft::library
