#include "registry/saved_history.h"

#include <string>

#include "base/bytes.h"
#include "base/feature.h"

namespace multiraft::registry {

bool needs_marks(const RegistryView& view, const RecoveryMarks& marks) {
  if (!has_feature(view.cluster_version(), Feature::kAcceptedLosses)) return false;
  std::string bytes;
  ByteWriter out(bytes);
  marks.write(out);
  return bytes.find_first_not_of('\0') != std::string::npos;
}

bool needs_former_ports(const RegistryView& view) {
  return has_feature(view.cluster_version(), Feature::kRestoredPorts) &&
         !view.former_ports().all().empty();
}

}  // namespace multiraft::registry
