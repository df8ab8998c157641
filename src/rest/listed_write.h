#pragma once
// A write whose If-Match lists several ETags, although a command can require only one revision.

#include <utility>
#include <vector>

#include "keyspace/router.h"
#include "kv/command.h"

namespace multiraft::rest {

/// The same put or delete, for a key that has this revision.
inline SharedBytes requiring_revision(SharedBytes command, kv::Revision revision) {
  const keyspace::ClientCommand decoded(std::move(command));
  const kv::CommandView& view = *decoded.view();
  kv::WriteOptions options = view.options;
  options.condition.revision = revision;
  return view.kind == kv::CommandKind::kPut ? kv::encode_put(view.key, view.value, options)
                                            : kv::encode_delete(view.key, options);
}

/// Calls `send(command, done)`. If the condition fails because the key has one of the `others`, the
/// write is sent again for that one. `command` requires a lower revision than all of them; the
/// revision of a key only grows, so each is tried at most once.
template <class Reply, class Send>
void write_if_listed(SharedBytes command, std::vector<kv::Revision> others, Send send,
                     const admission::Account& account, Callback<void(Reply)> done) {
  Callback<void(Reply)> tried = [command, others = std::move(others), send, account,
                                 done = std::move(done)](Reply reply) mutable {
    if (!reply.is_ok() || account.has_ended()) return done(std::move(reply));
    const kv::Outcome& outcome = reply.value().outcome;
    if (outcome.code != kv::ResultCode::kConditionFailed ||
        std::erase(others, outcome.revision) == 0) {
      return done(std::move(reply));
    }
    write_if_listed<Reply>(requiring_revision(std::move(command), outcome.revision),
                           std::move(others), send, account, std::move(done));
  };
  send(std::move(command), std::move(tried));
}

}  // namespace multiraft::rest
