#include "agreement.h"

#include <algorithm>

#include "base/crc32c.h"
#include "base/range_groups.h"
#include "kv/command.h"

namespace multiraft::sim {
namespace {

std::string text_of(const std::optional<std::string>& value) {
  return value ? "\"" + value->substr(0, 20) + "\"" : "nothing";
}

}  // namespace

std::string Agreement::applied(GroupId id, const Command& command) {
  Group& group = groups_[id];
  const auto [at, is_new] = group.log.try_emplace(command.index);
  Applied& first = at->second;
  const uint32_t checksum = crc32c(command.data);
  mix(id.value);
  mix(command.index.value);
  mix(checksum);
  if (is_new) {
    std::string_view request = command.data;
    if (kv::takes_time(request)) request.remove_suffix(sizeof(uint64_t));
    first = {command.term, checksum, crc32c(request)};
    return remember(id, group, command);
  }
  if (first.term == command.term && first.checksum == checksum) return "";
  return "LOST the entry " + to_string(command.index) + " of group " + to_string(id) +
         ": another one is applied there";
}

/// Replicas reach an index at different times, but each applies in order. So the first one to reach
/// an index has seen all earlier ones.
std::string Agreement::remember(GroupId id, Group& group, const Command& command) {
  ++commands_;
  if (id == kStoreGroup) return "";
  kv::CommandView view;
  if (kv::decode_command(command.data, view) != kv::ResultCode::kApplied) return "";
  if (is_range_group(id)) return key_space_.apply(id, command);
  if (!group.model) group.model = std::make_unique<GroupModel>(id);
  group.model->apply(command);
  const std::vector<KeyChange>& changes = group.model->changes();
  for (size_t i = group.model->behind(command.index - 1); i < changes.size(); ++i) {
    const KeyChange& change = changes[i];
    group.keys[change.key].push_back({change.index, change.value});
    if (!change.value) continue;
    const auto [before, fresh] = group.values.try_emplace(*change.value, change.index);
    if (!fresh) {
      return "TWICE: the write of " + text_of(change.value) + " in group " + to_string(id) +
             " is applied at " + to_string(before->second) + " and at " + to_string(command.index);
    }
  }
  return "";
}

const GroupModel* Agreement::model(GroupId id) const {
  const auto group = groups_.find(id);
  return group == groups_.end() ? nullptr : group->second.model.get();
}

std::string Agreement::answered(GroupId id, LogIndex index, const ApplyResult& result) const {
  const GroupModel* const model = this->model(id);
  const ApplyResult* const wanted = model == nullptr ? nullptr : model->result(index);
  if (wanted != nullptr && wanted->code == result.code && wanted->data == result.data) return "";
  return "WRONG: a client was told that the command at index " + to_string(index) + " of group " +
         to_string(id) + " came to " + std::string(kv::result_code_name(result.code)) +
         ", which it did not there";
}

std::string Agreement::shown(GroupId id, LogIndex index, const GroupModel::Content& content) const {
  const GroupModel* const model = this->model(id);
  if (content == (model == nullptr ? GroupModel::Content() : model->content_at(index))) return "";
  return "WRONG: a scan of group " + to_string(id) + " showed " + std::to_string(content.size()) +
         " keys that are not the state at index " + to_string(index);
}

std::string Agreement::leads(NodeId node, GroupId group, Term term) {
  const auto [at, fresh] = leaders_.try_emplace({group, term}, node);
  mix(node.value);
  mix(term.value);
  if (fresh || at->second == node) return "";
  return "TWO LEADERS of group " + to_string(group) + " in term " + to_string(term);
}

std::string Agreement::acknowledged(GroupId id, LogIndex index, std::string_view command) {
  Group& group = groups_[id];
  group.acknowledged = std::max(group.acknowledged, index);
  const auto entry = group.log.find(index);
  if (entry == group.log.end()) {
    return "LOST: a write to group " + to_string(id) + " was acknowledged at index " +
           to_string(index) + ", where nobody has applied anything";
  }
  if (entry->second.request_checksum == crc32c(command)) return "";
  return "LOST: a write to group " + to_string(id) +
         " was acknowledged by the answer to another one, that of index " + to_string(index);
}

std::string Agreement::shown(GroupId id, const std::string& key, LogIndex index,
                             const std::optional<std::string>& value) const {
  const auto group = groups_.find(id);
  if (group == groups_.end()) return value ? "INVENTED " + text_of(value) : "";
  const auto found = group->second.keys.find(key);
  const std::vector<Version> none;
  const std::vector<Version>& versions = found == group->second.keys.end() ? none : found->second;
  // The last version at `index`, and every later one, may have been the newest during the read.
  auto next = std::find_if(versions.begin(), versions.end(),
                           [&](const Version& version) { return version.since > index; });
  const std::optional<std::string> held =
      next == versions.begin() ? std::nullopt : std::prev(next)->value;
  if (held == value) return "";
  for (; next != versions.end(); ++next) {
    if (next->value == value) return "";
  }
  return "WRONG: group " + to_string(id) + " showed " + text_of(value) + " under " + key +
         " at index " + to_string(index) + ", where it held " + text_of(held);
}

LogIndex Agreement::acknowledged_index(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? LogIndex() : found->second.acknowledged;
}

bool Agreement::is_applied(GroupId group, const std::string& value) const {
  const auto found = groups_.find(group);
  return found != groups_.end() && found->second.values.contains(value);
}

}  // namespace multiraft::sim
