// The records of restores, which `multiraftctl backup restore` reads and advances.

#include <utility>

#include "backup/restore_json.h"
#include "rest/handlers.h"

namespace multiraft::rest {

void list_restores(Call& call) {
  call.context.admin.list_restores(json_if_ok(
      std::move(call.exchange),
      [](const registry::Restores& restores) { return backup::restores_json(restores) + "\n"; }));
}

void update_restore(Call& call) {
  Result<registry::UpdateRestore> update = backup::parse_restore_update(call.body);
  if (!update) return send_problem(*call.exchange, update.status().message());
  start_change(call, std::move(*update), then_no_content);
}

}  // namespace multiraft::rest
