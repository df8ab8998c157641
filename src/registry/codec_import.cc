// The entries of group 0 that src/legacy has converted from an old release.

#include "base/cluster_version.h"
#include "registry/codec.h"

namespace multiraft::registry {

Result<RegistryView> RegistryReader::read_change(const RegistryView& before,
                                                 std::string_view entry) {
  const Result<RegistryView> change = read(entry.substr(kImportedChange.size()));
  if (!change || change->cluster_version_ != kFirstClusterVersion ||
      before.cluster_version_ > kFirstClusterVersion || !change->lost_serials_.empty() ||
      change->next_serial_ < before.next_serial_) {
    return Status(StatusCode::kCorruption, "an imported change does not fit the registry");
  }
  RegistryView after = before;
  after.cluster_ = change->cluster_;
  after.cluster_version_ = change->cluster_version_;
  after.next_serial_ = change->next_serial_;
  after.version_ = change->version_;
  after.nodes_ = change->nodes_;
  change->for_each_group([&after](const GroupRecord& group) { after.put_group(group); });
  return after;
}

}  // namespace multiraft::registry
