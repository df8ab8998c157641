#include "node/first_write.h"

#include "kv/command.h"

namespace multiraft::node {
namespace {

constexpr int64_t kFirstWriteRetryNs = 500 * env::kMillisecond;

/// Loads are left out, because the registry has the records of restores.
bool may_issue_etag(std::string_view payload) {
  if (kv::is_load(payload) || kv::is_store_command(payload)) return false;
  kv::CommandView command;
  if (kv::decode_command(payload, command) != kv::ResultCode::kApplied) return false;
  if (command.kind != kv::CommandKind::kTransaction && command.kind != kv::CommandKind::kStep) {
    return kv::grows(payload);
  }
  return !command.transaction.then.empty() || !command.transaction.otherwise.empty();
}

}  // namespace

void FirstWriteNotice::stop() {
  if (env::Executor* const executor = executor_.exchange(nullptr)) {
    executor->run_and_wait([this] { lifetime_.end(); });
  }
}

void FirstWriteNotice::examine(GroupId group, std::string_view payload) {
  env::Executor* const executor = executor_;
  if (executor == nullptr || group == registry::kRegistryGroup || !may_issue_etag(payload)) return;
  if (!has_seen_write_.exchange(true)) executor->post(if_alive(lifetime_, [this] { send(); }));
}

void FirstWriteNotice::send() {
  const auto send_again = [this] {
    node_.host().executor(0).run_at(clock_.now() + kFirstWriteRetryNs,
                                    if_alive(lifetime_, [this] { send(); }));
  };
  const auto view = node_.controller().view();
  if (view->empty()) return send_again();
  if (!view->is_unused()) return;
  node_.controller().change(registry::NoteFirstWrite{}, {}, node_.host().executor(0),
                            if_alive(lifetime_, [send_again](const cluster::ChangeResult& noted) {
                              if (!noted.status) send_again();
                            }));
}

}  // namespace multiraft::node
