#include "kv/kv_engine.h"

#include "kv/range_merge.h"
#include "kv/store.h"

namespace multiraft::kv {

std::string prefix_end(std::string_view prefix) {
  std::string end(prefix);
  while (!end.empty() && static_cast<unsigned char>(end.back()) == 0xff) end.pop_back();
  if (!end.empty()) ++end.back();
  return end;
}

Result<std::unique_ptr<StateMachine>> KvEngine::open(GroupId group) {
  Result<std::unique_ptr<KvStateMachine>> machine = open_kv(group);
  if (!machine) return machine.status();
  return std::unique_ptr<StateMachine>(std::move(*machine));
}

std::vector<ReplicaId> KvStateMachine::voters_assumed(std::string_view command) const {
  return kv::voters_assumed(command);
}

Result<std::unique_ptr<StoreRows>> KvReader::store_rows(ReadTier) const {
  return Status(StatusCode::kUnsupported, "this reader has no rows of a store");
}

}  // namespace multiraft::kv
