// The part of NodeService for writes that wait for locks.

#include <functional>
#include <utility>

#include "kv/reader_of.h"
#include "service/admitted_write.h"
#include "service/node_service.h"
#include "service/replies.h"
#include "service/restore_gate.h"
#include "service/trust_gate.h"
#include "service/txn/lock_queue.h"

namespace multiraft::service {

void NodeService::write_in_turn(const Account& account, GroupId range, SharedBytes command,
                                WriteDone done, uint64_t reservation) {
  auto enqueue = [this, account, range, reservation, command = std::move(command),
                  done = std::move(done)](const host::ReadPermit& permit) mutable {
    // Without a leader the queue here will do: the host waits for one.
    const NodeId leader = permit.leader.node();
    if (permit.status && leader && leader != context_.node) {
      return on(executor_, [this, range, leader, done = std::move(done)]() mutable {
        done({at_leader(range, leader)});
      });
    }
    auto written = [this, account, range, command,
                    done = std::move(done)](host::WriteResult result) mutable {
      distrust_result(*context_.controller, range, command.view(), result);
      if (met_closed_key(result)) {
        return reopen_or_refuse(context_, executor_, range, std::move(done),
                                [this, account, range, command](WriteDone retried) {
                                  write_in_turn(account, range, command, std::move(retried));
                                });
      }
      on(executor_, [this, range, result = std::move(result), done = std::move(done)]() mutable {
        answer_write(range, std::move(result), std::move(done));
      });
    };
    if (!permit.status) return written({permit.status, {}, {}, {}, {}});
    Result<admission::Charge> memory = account.charge(command.size());
    if (!memory) return written(host::WriteResult::failure(memory.status()));
    // Joining the queues of a thousand keys takes as long as reading them.
    const uint32_t worker = context_.host->worker_of(range);
    const auto size = *memory == nullptr ? admission::Size::kSmall : admission::Size::kLarge;
    auto join = [queue = context_.lock_queues[worker].get(), account, range, reservation,
                 memory = std::move(*memory), reader = kv::reader_of(*permit.state_machine),
                 command = std::move(command),
                 written = std::move(written)](const Status& status) mutable {
      if (!status) return written(host::WriteResult::failure(status));
      const admission::WriteWindows::Write write = measure_command(range, command);
      admission::Meter::count(write.cost + write.spans * admission::SpanEstimate::kUnknown);
      queue->write(std::move(account), range, std::move(reader), std::move(command),
                   std::move(written), reservation);
    };
    context_.admission->scheduler(worker).run(account, size, std::move(join));
  };
  await_leader(*context_.host, account, range, std::move(enqueue));
}

Error NodeService::at_leader(GroupId range, NodeId leader) const {
  Error error{StatusCode::kWrongNode, "requests for locked keys wait at the range's leader"};
  error.reason = kAtLeader;
  error.leader = leader;
  error.members = {{leader, {}}};
  for (MemberAddress& member : members_of(range)) {
    if (member.node == leader) error.members = {std::move(member)};
  }
  return error;
}

}  // namespace multiraft::service
