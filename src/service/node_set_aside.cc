// Lists, sends and deletes the copies that recoveries have set aside on this node.

#include <utility>

#include "kv/txn/backup_reader.h"
#include "service/authorization.h"
#include "service/node_administration.h"
#include "service/node_service.h"
#include "service/replies.h"

namespace multiraft::service {
namespace {

Refusal check_copy_access(const NodeServiceContext& context, const Caller& caller, NodeId node) {
  if (Refusal refused = authorize(caller, auth::Role::kAdmin)) return refused;
  if (node == context.node) return std::nullopt;
  const auto view = context.controller->view();
  const registry::NodeRecord* record = view->node(node);
  if (!record) {
    return Error{StatusCode::kNotFound, "there is no node " + to_string(node), {}, "no_such_node"};
  }
  return Error{StatusCode::kWrongNode,
               "only node " + to_string(node) + " has its copies",
               {{node, record->api_address}}};
}

Error copy_error(const Status& status) {
  Error error = to_error(status);
  if (error.code == StatusCode::kNotFound) error.reason = "no_such_copy";
  return error;
}

/// Runs `work(store)` on the pool, and passes its result to `done` on `executor`.
template <class Work, class Done>
void use_set_aside(const NodeServiceContext& context, env::Executor& executor, Work work,
                   Done done) {
  context.host->pool().post(
      env::BlockingPool::Lane::kBulk, [&store = context.controller->set_aside(), &executor,
                                       work = std::move(work), done = std::move(done)]() mutable {
        executor.post(
            [result = work(store), done = std::move(done)]() mutable { done(std::move(result)); });
      });
}

}  // namespace

void NodeAdministration::list_set_aside(const Caller& caller, NodeId node, std::string after,
                                        size_t limit, Callback<void(Reply<SetAsidePage>)> done) {
  if (Refusal refused = check_copy_access(context_, caller, node)) return done({*refused});
  const auto list = [after = std::move(after), limit](const cluster::SetAsideStore& store) {
    SetAsidePage page;
    for (const std::string& id : store.ids_after(after, limit + 1)) {
      page.more = page.copies.size() == limit;
      if (page.more) break;
      if (const auto opened = store.open(id)) {
        page.copies.emplace_back(id, opened->copy);
      } else {
        page.copies.emplace_back(id, opened.status());
      }
    }
    return Reply<SetAsidePage>{std::move(page)};
  };
  use_set_aside(context_, executor_, list, std::move(done));
}

void NodeAdministration::read_set_aside(const Caller& caller, NodeId node, std::string id,
                                        Task wake, Callback<void(Reply<BackupAnswer>)> done) {
  if (Refusal refused = check_copy_access(context_, caller, node)) return done({*refused});
  std::shared_ptr<const void> taken = backups_.take_shared(caller.account);
  if (taken == nullptr) return done({too_many_backups()});
  auto send = [this, place = std::move(taken), wake = std::move(wake),
               done = std::move(done)](Result<cluster::SetAsideStore::Opened> opened) mutable {
    if (!opened) return done({copy_error(opened.status())});
    const cluster::SetAsideCopy& copy = opened->copy;
    auto stream = std::make_unique<GroupBackup>(kv::without_transactions(std::move(opened->state)),
                                                context_.host->pool(), executor_, std::move(wake),
                                                std::move(place));
    done({BackupAnswer{context_.controller->view()->cluster(), copy.index, copy.term,
                       std::move(stream), copy.label.store, copy.group}});
  };
  const auto open = [id = std::move(id)](const cluster::SetAsideStore& store) {
    return store.open(id);
  };
  use_set_aside(context_, executor_, open, std::move(send));
}

void NodeAdministration::delete_set_aside(const Caller& caller, NodeId node, std::string id,
                                          Callback<void(Reply<ChangeAnswer>)> done) {
  if (Refusal refused = check_copy_access(context_, caller, node)) return done({*refused});
  const auto remove = [id = std::move(id)](cluster::SetAsideStore& store) -> Reply<ChangeAnswer> {
    if (const Status removed = store.remove(id); !removed) return {copy_error(removed)};
    return {ChangeAnswer()};
  };
  use_set_aside(context_, executor_, remove, std::move(done));
}

}  // namespace multiraft::service
