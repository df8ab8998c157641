#include "cli/location.h"

#include <utility>

#include "base/typed_path.h"
#include "storage/packing.h"

namespace multiraft::cli {
namespace {

Result<std::unique_ptr<storage::Storage>> open_unpacked(env::Environment& env,
                                                        const Arguments& arguments) {
  const std::string& location = arguments.text(kLocation.name);
  if (location.empty()) return Status(StatusCode::kInvalidArgument, "LOCATION is empty");
  if (const Status local = check_local_path(location); !local) {
    return Status(local.code(), "LOCATION: " + local.message());
  }
  return storage::open_directory(env, location);
}

}  // namespace

std::vector<OptionSpec> location_options(std::vector<OptionSpec> others) {
  others.push_back({"key-file", "FILE", "the key with which the backup is encrypted"});
  return others;
}

Result<std::unique_ptr<storage::Storage>> open_location(env::Environment& env,
                                                        const Arguments& arguments) {
  auto place = open_unpacked(env, arguments);
  if (!place) return place.status();
  storage::Packing packing{.compresses = !arguments.has("uncompressed")};
  if (arguments.has("key-file")) {
    const auto key = storage::read_key_file(env.file_system(), arguments.text("key-file"));
    if (!key) return key.status();
    packing.key = *key;
  }
  return storage::with_packing(env, std::move(*place), packing);
}

}  // namespace multiraft::cli
