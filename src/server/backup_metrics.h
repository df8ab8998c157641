#pragma once
// The metrics of the backups that the cluster has recorded.

#include "server/metric_families.h"
#include "service/health/health.h"

namespace multiraft::server {

void add_backups(const service::Health& health, Families& f);

}  // namespace multiraft::server
