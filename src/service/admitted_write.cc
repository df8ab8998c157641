#include "service/admitted_write.h"

#include <optional>

#include "kv/command.h"
#include "kv/txn/step.h"

namespace multiraft::service {

admission::Cost cost_of_command(std::string_view command) {
  if (!kv::step_kind(command)) {
    const std::optional<size_t> rows = kv::count_named_keys(command);
    return command.size() + (rows ? *rows * admission::kRowCost : admission::kUnknownSpanCost);
  }
  const std::optional<kv::Step> step = kv::decode_step(command);
  if (!step || !step->takes_locks()) return 0;
  // This step also pays for the one that writes its keys and removes its locks.
  const kv::Transaction& part = step->part;
  const size_t keys = part.compares.size() + part.then.size() + part.otherwise.size();
  return 2 * (command.size() + keys * admission::kRowCost);
}

}  // namespace multiraft::service
