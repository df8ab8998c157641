#include "service/forgotten_stores.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "service/replies.h"
#include "service/store_guard.h"

namespace multiraft::service {

void find_forgotten_stores(const NodeServiceContext& context, env::Executor& executor,
                           CreateGroups creation, Callback<void(CreateGroups)> done) {
  struct Search {
    CreateGroups creation;
    Callback<void(CreateGroups)> done;
    size_t waiting = 1;

    void count_down() {
      if (--waiting == 0) done(std::move(creation));
    }
  };
  const auto search = std::make_shared<Search>(Search{std::move(creation), std::move(done)});
  const auto view = context.controller->view();
  for (NewGroup& wanted : search->creation.groups) {
    if (!wanted.store || wanted.store->restoring || !wanted.group) continue;
    const registry::GroupRecord* group = view->group(wanted.group);
    if (group == nullptr || group->store || is_range_group(wanted.group)) continue;
    const registry::MemberRecord* own = group->member_on(context.node);
    if (own == nullptr) continue;
    ++search->waiting;
    context.host->inspect(wanted.group, [search, &executor, &wanted,
                                         replica = own->replica](const host::ReadPermit& permit) {
      on(executor, [search, &wanted, replica, is_store = permit.status && holds_store(permit)] {
        if (is_store) wanted.store->id = replica.value;
        search->count_down();
      });
    });
  }
  search->count_down();
}

bool has_forgotten_stores(const CreateGroups& creation) {
  return std::ranges::any_of(
      creation.groups, [](const NewGroup& group) { return group.store && group.store->id != 0; });
}

}  // namespace multiraft::service
