#pragma once
// The way from a request's account into the log of a group.

#include <optional>
#include <string_view>
#include <utility>

#include "admission/write_windows.h"
#include "host/node_host.h"
#include "service/patience.h"

namespace multiraft::service {

/// An estimate of the work that a command causes on each replica. The cost is 0 for the steps that
/// end transactions, which must never wait behind the writes that wait for their locks.
admission::WriteWindows::Write measure_command(GroupId group, std::string_view command);

inline std::optional<admission::WriteWindows::Measured> measured_by(
    const host::WriteResult& result) {
  if (!result.status) return std::nullopt;
  return admission::WriteWindows::Measured{result.result.data.size(), result.cost};
}

/// Like NodeHost::write(), but the command first waits for room in its tenant's window. `windows`
/// and `executor` are those of the calling worker.
template <class Done>
void write_admitted(host::NodeHost& host, admission::WriteWindows& windows, env::Executor& executor,
                    const admission::Account& account, GroupId group, SharedBytes command,
                    Done done) {
  const admission::WriteWindows::Write write = measure_command(group, command);
  if (write.cost == 0) {
    return host.write_within(patience_of(account), group, std::move(command), executor,
                             std::move(done));
  }
  auto start = [&host, &windows, &executor, account, group, command = std::move(command),
                done = std::move(done)](const Status& status,
                                        admission::WriteWindows::Slot slot) mutable {
    if (!status) return done(host::WriteResult::failure(status));
    const host::Patience patience = patience_of(account);
    host.write_within(patience, group, std::move(command), executor,
                      [&windows, account = std::move(account), slot = std::move(slot),
                       done = std::move(done)](host::WriteResult result) mutable {
                        if (result.status.code() == StatusCode::kOverloaded) {
                          account.tenant().count_denial(admission::Resource::kWrites);
                        }
                        windows.finish(std::move(slot), measured_by(result));
                        done(std::move(result));
                      });
  };
  if (!account.leader_wait_ns() || !windows.is_full(account, group)) {
    return windows.run(account, write, std::move(start));
  }
  // The window may be full of writes that are willing to wait longer for a leader.
  Callback<void(host::ReadPermit)> enter =
      [&windows, account, write, start = std::move(start)](const host::ReadPermit& permit) mutable {
        if (!permit.status) return start(permit.status, {});
        windows.run(account, write, std::move(start));
      };
  await_leader(host, account, group, env::posted_to(executor, std::move(enter)));
}

}  // namespace multiraft::service
