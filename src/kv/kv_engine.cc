#include "kv/kv_engine.h"

#include "kv/range_merge.h"
#include "kv/store.h"

namespace multiraft::kv {

Result<std::unique_ptr<StateMachine>> KvEngine::open(GroupId group) {
  Result<std::unique_ptr<KvStateMachine>> machine = open_kv(group);
  if (!machine) return machine.status();
  return std::unique_ptr<StateMachine>(std::move(*machine));
}

std::optional<Offspring> KvStateMachine::offspring_of(std::string_view command) const {
  CommandView view;
  if (!is_split(command) || decode_command(command, view) != ResultCode::kApplied) {
    return std::nullopt;
  }
  return std::move(view.split.child);
}

std::vector<ReplicaId> KvStateMachine::voters_assumed(std::string_view command) const {
  std::optional<MergeStep> step = absorb_of(command);
  return step ? std::move(step->voters) : std::vector<ReplicaId>();
}

Result<std::unique_ptr<StoreRows>> KvReader::store_rows(ReadTier) const {
  return Status(StatusCode::kUnsupported, "this reader has no rows of a store");
}

}  // namespace multiraft::kv
