#pragma once
// Keeps clients away from keys that have lost their last copy, until an operator restores them or
// accepts the loss (docs/adr/0073-write-fences.md). The registry on this node decides that alone: a
// node creates its replica of the new range from the command that has also set the fence.
//
// Loads, cuts, backups and watches pass, so that the keys can be restored and the others saved.

#include <cstdint>
#include <string_view>
#include <utility>

#include "service/node_service.h"

namespace multiraft::service {

// These return the id of a fence around lost keys, or 0. Any thread.
uint64_t loss_in_span(const NodeServiceContext& context, GroupId group, std::string_view start,
                      std::string_view end);
uint64_t loss_at_key(const NodeServiceContext& context, GroupId group, std::string_view key);
uint64_t loss_in_command(const NodeServiceContext& context, GroupId group,
                         std::string_view command);

Error lost_keys_error(const registry::FenceRecord& fence);

/// Refuses a request that has met `fence`. The caller may know before this node that the fence has
/// ended, so the registry here is first brought up to date. If it has, `retry` gets `done`.
template <class T, class Retry>
void refuse_lost_keys(const NodeServiceContext& context, env::Executor& executor, uint64_t fence,
                      Callback<void(Reply<T>)> done, Retry retry) {
  context.refresh_registry(
      executor, [&context, fence, done = std::move(done), retry = std::move(retry)]() mutable {
        const auto view = context.controller->view();
        if (const auto* record = view->fences().find(fence))
          return done({lost_keys_error(*record)});
        retry(std::move(done));
      });
}

}  // namespace multiraft::service
