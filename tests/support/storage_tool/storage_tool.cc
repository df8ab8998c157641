// Makes single calls of a storage, so that tests can provoke faults of S3 without a cluster.
//
//   storage_tool LOCATION (put NAME | get NAME | list DIRECTORY | remove NAME | remove-tree DIR)...
//
// `put` stores standard input, and `get` writes to standard output. The first error is printed with
// its code. STORAGE_TOOL_PART_BYTES, STORAGE_TOOL_STALL_S and STORAGE_TOOL_RETRY_S replace the
// defaults for S3.

#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <string>
#include <vector>

#include "backup/s3/s3.h"
#include "backup/storage/storage.h"
#include "env/posix/posix_env.h"
#include "env/posix/run_command.h"

namespace multiraft {
namespace {

std::string variable(const std::string& name) {
  const char* const value = std::getenv(name.c_str());  // NOLINT(concurrency-mt-unsafe)
  return value == nullptr ? "" : value;
}

Result<std::unique_ptr<storage::Storage>> open(env::Environment& env, const std::string& location) {
  if (!s3::is_s3_url(location)) return storage::open_directory(env, location);
  s3::Options options{.url = location, .variable = variable};
  options.run_command = [](const std::string& command) { return env::run_command(command); };
  if (const std::string bytes = variable("STORAGE_TOOL_PART_BYTES"); !bytes.empty()) {
    options.parts.part_bytes = std::stoul(bytes);
  }
  if (const std::string seconds = variable("STORAGE_TOOL_STALL_S"); !seconds.empty()) {
    options.stall_ns = std::stol(seconds) * env::kSecond;
  }
  if (const std::string seconds = variable("STORAGE_TOOL_RETRY_S"); !seconds.empty()) {
    options.retry_ns = std::stol(seconds) * env::kSecond;
  }
  return s3::open_bucket(env, options);
}

Status put(storage::Storage& storage, const std::string& name) {
  auto writer = storage.create(name);
  if (!writer) return writer.status();
  std::string buffer(size_t{64} << 10, '\0');
  while (std::feof(stdin) == 0 && std::ferror(stdin) == 0) {
    const size_t size = std::fread(buffer.data(), 1, buffer.size(), stdin);
    MR_RETURN_IF_ERROR((*writer)->append({buffer.data(), size}));
  }
  return (*writer)->finish();
}

Status list(storage::Storage& storage, const std::string& directory) {
  const auto listing = storage.list(directory);
  if (!listing) return listing.status();
  for (const std::string& name : listing->directories) std::printf("%s/\n", name.c_str());
  for (const std::string& name : listing->files) std::printf("%s\n", name.c_str());
  for (const std::string& name : listing->leftovers) std::printf("leftover %s\n", name.c_str());
  return Status::ok();
}

Status call(storage::Storage& storage, const std::string& command, const std::string& name) {
  if (command == "put") return put(storage, name);
  if (command == "list") return list(storage, name);
  if (command == "remove") return storage.remove(name);
  if (command == "remove-tree") return storage.remove_tree(name);
  if (command != "get") return {StatusCode::kInvalidArgument, "unknown command " + command};
  return storage.read(name, [](std::string_view bytes) {
    if (std::fwrite(bytes.data(), 1, bytes.size(), stdout) == bytes.size()) return Status::ok();
    return Status(StatusCode::kIoError, "cannot write to standard output");
  });
}

Status run(const std::vector<std::string>& words) {
  if (words.size() % 2 == 0) {
    return {StatusCode::kInvalidArgument, "usage: storage_tool LOCATION (COMMAND NAME)..."};
  }
  const std::unique_ptr<env::Environment> env = env::make_posix_environment();
  auto storage = open(*env, words[0]);
  if (!storage) return storage.status();
  for (size_t at = 1; at < words.size(); at += 2) {
    MR_RETURN_IF_ERROR(call(**storage, words[at], words[at + 1]));
  }
  return Status::ok();
}

}  // namespace
}  // namespace multiraft

int main(int argc, char** argv) {
  std::signal(SIGPIPE, SIG_IGN);
  const multiraft::Status status = multiraft::run({argv + 1, argv + argc});
  if (!status) std::fprintf(stderr, "%s\n", status.to_string().c_str());
  return status ? 0 : 1;
}
