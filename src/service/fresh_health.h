#pragma once
// Nodes exchange their reports at different moments, so one node can still show a problem that
// another knows to be over. A scrape would record that problem until the next scrape.

#include "service/node_service.h"

namespace multiraft::service {

/// If health has a problem that newer reports may disprove, fetches those reports, but waits only
/// briefly for them. Then runs `task` on `executor`, which is the calling thread.
void confirm_problems(const NodeServiceContext& context, env::Executor& executor, Task task);

}  // namespace multiraft::service
