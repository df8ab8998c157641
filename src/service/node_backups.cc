// The part of NodeAdministration that sends backups.

#include <utility>

#include "kv/reader_of.h"
#include "kv/txn/backup_reader.h"
#include "kv/txn/scan_backup.h"
#include "kv/txn/txn_table.h"
#include "registry/machine.h"
#include "service/authorization.h"
#include "service/fence_gate.h"
#include "service/node_administration.h"
#include "service/node_service.h"
#include "service/replies.h"
#include "service/restore_gate.h"
#include "service/store_guard.h"
#include "service/txn/lock_wait.h"

namespace multiraft::service {
namespace {

/// The keys of a frozen range may have been written in its neighbour since.
Result<std::unique_ptr<SnapshotReader>> state_for_backup(GroupId group, uint64_t snapshot,
                                                         const host::ReadPermit& permit) {
  if (permit.status.code() == StatusCode::kConflict)
    return Status(StatusCode::kUnavailable, "the range is being split or merged: try again");
  if (!permit.status) return permit.status;
  if (is_range_group(group) && kv::reader_of(*permit.state_machine)->descriptor().frozen) {
    return Status(StatusCode::kUnavailable, "the range is being merged: try again");
  }
  if (snapshot != 0) {
    return kv::backup_at_snapshot(kv::reader_of(*permit.state_machine), snapshot,
                                  permit.state_machine->applied_index(),
                                  permit.state_machine->applied_term());
  }
  if (group == registry::kRegistryGroup) return registry::read_for_backup(*permit.state_machine);
  Result<std::unique_ptr<SnapshotReader>> state = permit.state_machine->snapshot();
  const auto keys = kv::reader_of(*permit.state_machine);
  if (!state || (!is_range_group(group) && keys->descriptor().restore.empty())) return state;
  MR_RETURN_IF_ERROR(kv::fenced_status(keys->descriptor().fences.blocking_read({}, {})));
  return kv::without_transactions(std::move(*state));
}

/// The backup of a store has its settings. A rebuilt registry may know the group without them: then
/// they are the defaults, without a port.
Status find_store(const registry::RegistryView& view, GroupId group, const host::ReadPermit& permit,
                  std::optional<StoreRecord>& store) {
  if (const StoreRecord* record = view.store(group)) {
    store = *record;
  } else if (group != registry::kRegistryGroup && holds_store(permit)) {
    if (!view.group(group)) {
      return {StatusCode::kUnavailable, "this node does not know the settings of the store yet"};
    }
    store.emplace();
  }
  return Status::ok();
}

}  // namespace

Error NodeAdministration::too_many_backups() {
  return Error{StatusCode::kOverloaded, "this worker is already sending " +
                                            std::to_string(kBackupsMax) +
                                            " backups, which is its limit"};
}

Error NodeAdministration::view_missing(GroupId group, NodeId keeper) const {
  const auto view = context_.controller->view();
  const registry::NodeRecord* record = view->node(keeper);
  if (keeper == context_.node || !record) {
    return {StatusCode::kConflict,
            "that state of range " + to_string(group) + " is no longer kept: make a new cut"};
  }
  return {StatusCode::kWrongNode,
          "node " + to_string(keeper) + " keeps that state",
          {{keeper, record->api_address}}};
}

void NodeAdministration::backup(const Caller& caller, GroupId group, KeptView view, Task wake,
                                Callback<void(Reply<BackupAnswer>)> done) {
  if (Refusal refused = authorize(caller, auth::Role::kBackup)) return done({*refused});
  if (view.snapshot != 0 && !is_range_group(group)) {
    return done(
        {Error{StatusCode::kInvalidArgument, "a snapshot contains only ranges: save group " +
                                                 to_string(group) + " without one"}});
  }
  // A backup of half of the keys would pass for a complete one.
  if (is_restoring(context_)) {
    auto retry = [this, caller, group, view, wake = std::move(wake)](auto reply) mutable {
      backup(caller, group, view, std::move(wake), std::move(reply));
    };
    return refuse_while_restoring(context_, executor_, std::move(done), std::move(retry),
                                  StatusCode::kConflict);
  }
  std::shared_ptr<const void> taken = backups_.take_shared(caller.account);
  if (taken == nullptr) return done({too_many_backups()});
  if (view.number != 0) return done({view_missing(group, view.node)});
  auto read = [this, caller, group, view, place = std::move(taken), wake = std::move(wake),
               done = std::move(done)](const host::ReadPermit& permit) mutable {
    Result<std::unique_ptr<SnapshotReader>> reader = state_for_backup(group, view.snapshot, permit);
    // The registry here may not know the restore yet.
    if (reader && permit.state_machine != nullptr && restore_mark_of(group, permit).run) {
      auto retry = [this, caller, group, view, wake = std::move(wake),
                    done = std::move(done)](bool is_open) mutable {
        if (!is_open) return done({restoring_error(context_, StatusCode::kConflict)});
        backup(caller, group, view, std::move(wake), std::move(done));
      };
      return reopen_group(context_, executor_, group, std::move(retry));
    }
    std::optional<StoreRecord> store;
    if (reader && permit.state_machine != nullptr) {
      const Status known = find_store(*context_.controller->view(), group, permit, store);
      if (!known) reader = known;
    }
    on(executor_, [this, group, place = std::move(place), wake = std::move(wake),
                   store = std::move(store), done = std::move(done), reader = std::move(reader),
                   term = permit.term, leader = permit.leader]() mutable {
      if (kv::is_pin_missing(reader.status())) return done({snapshot_expired()});
      if (const uint64_t fence = kv::fence_of(reader.status())) {
        return refuse_at_fence(context_, executor_, group, fence, std::move(done));
      }
      if (!reader) {
        return finder_.refuse(GroupFinder::kGroup, group, reader.status(), std::move(done),
                              {{}, {}, leader.node()});
      }
      BackupAnswer answer{context_.controller->view()->cluster(),
                          (*reader)->applied_index(),
                          (*reader)->applied_term(),
                          nullptr,
                          std::move(store),
                          group};
      answer.backup = std::make_unique<GroupBackup>(std::move(*reader), context_.host->pool(),
                                                    executor_, std::move(wake), std::move(place));
      const Position position{term, answer.index, leader.node()};
      done({std::move(answer), position});
    });
  };
  if (view.number != 0) return read({});
  const bool waits = !view.skips_locks && view.snapshot == 0;
  context_.read_trusted(group, host::ReadMode::kLinearizable,
                        [this, account = caller.account, group, waits,
                         read = std::move(read)](const host::ReadPermit& permit) mutable {
                          if (!permit.status || !is_range_group(group) || !waits)
                            return read(permit);
                          // A transaction that was acknowledged may still be waiting under its
                          // locks.
                          kv::RangeDescriptor keys =
                              kv::reader_of(*permit.state_machine)->descriptor();
                          if (keys.frozen || keys.version == 0) return read(permit);
                          await_locks(context_, std::move(account), group, permit,
                                      std::move(keys.start), std::move(keys.end), std::move(read));
                        },
                        {.may_forward = true});
}

}  // namespace multiraft::service
