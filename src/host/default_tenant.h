#pragma once
// The tenant of a request that names none.

#include "base/range_groups.h"
#include "host/patience.h"

namespace multiraft::host {

/// A store is a tenant and has one group, so its requests need not name a tenant. Ranges are left
/// out, because work that is spread over many of them would look modest in each.
inline Patience with_default_tenant(Patience patience, GroupId group) {
  if (patience.tenant == 0 && !is_range_group(group)) patience.tenant = group.value;
  return patience;
}

}  // namespace multiraft::host
