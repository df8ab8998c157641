// The part of NodeService that starts watches.

#include <array>
#include <charconv>
#include <functional>
#include <utility>

#include "base/coverage.h"
#include "base/field_codec.h"
#include "base/range_groups.h"
#include "kv/reader_of.h"
#include "kv/snapshot_format.h"
#include "service/authorization.h"
#include "service/node_service.h"
#include "service/patience.h"
#include "service/replies.h"
#include "service/restore_gate.h"
#include "service/store_guard.h"
#include "service/watch/contact_probe.h"

namespace multiraft::service {

std::vector<MemberAddress> NodeService::members_of(GroupId group) const {
  const auto view = context_.controller->view();
  const registry::GroupRecord* record = view->group(group);
  std::vector<MemberAddress> members;
  if (record == nullptr) return members;
  for (const bool leaving : {false, true}) {
    for (const registry::MemberRecord& member : record->members) {
      const registry::NodeRecord* node = view->node(member.replica.node());
      if (node && member.leaving == leaving) members.push_back({node->id, node->api_address});
    }
  }
  return members;
}

/// Serials are never reused, so the founders tell a group from an earlier one with the same id.
std::string NodeService::history_of(GroupId group) const {
  const ClusterId id = cluster();
  if (!id) return {};
  ReplicaId founder;
  const auto view = context_.controller->view();
  if (!is_range_group(group)) {
    const registry::GroupRecord* const record = view->group(group);
    if (record == nullptr) return {};
    if (!record->founders.empty()) founder = record->founders.front();
  }
  std::array<char, 16> digits{};
  uint64_t name = kv::crc64(encode_fields(id, founder));
  // The first epoch keeps the name that positions had before there were epochs.
  if (const registry::Epoch& epoch = view->epoch(); epoch.number > 1) {
    name = kv::crc64(epoch.text(), name);
  }
  return {digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), name, 16).ptr};
}

void NodeService::refresh_history(Callback<void(Reply<Done>)> done) {
  auto reply = [done = std::move(done)](bool is_current) mutable {
    if (is_current) return done({Done{}});
    done({Error{StatusCode::kUnavailable,
                "this node cannot read the registry (group 0), so it cannot tell whether the "
                "position belongs to this cluster: try again, or ask another node"}});
  };
  if (context_.registry_silence_ns() > 0) return reply(false);
  context_.host->read(registry::kRegistryGroup, host::ReadMode::kLinearizable,
                      [then = env::posted_to(executor_, std::move(reply))](
                          const host::ReadPermit& permit) mutable { then(permit.status.is_ok()); });
}

void NodeService::watch(const Caller& caller, GroupId group, WatchRequest request, Task wake,
                        WatchDone done) {
  if (Refusal refused =
          authorize(caller, group, {auth::Role::kReader, request.key, request.keys_end()})) {
    return done({*refused});
  }
  if (is_closed_store(*context_.controller, group)) return done({is_a_store(group)});
  if (is_span_restoring(context_, group, request.key, request.keys_end())) {
    auto retry = [this, caller, group, request, wake = std::move(wake)](auto reply) mutable {
      watch(caller, group, std::move(request), std::move(wake), std::move(reply));
    };
    return refuse_while_restoring(context_, executor_, std::move(done), std::move(retry));
  }
  find_watch(patience_of(caller.account), host::ReadMode::kLocal, group, std::move(request),
             std::move(wake), std::move(done));
}

void NodeService::find_watch(const host::Patience& patience, host::ReadMode mode, GroupId group,
                             WatchRequest request, Task wake, WatchDone done) {
  // Any member can serve a watch: what it has not applied yet will come later.
  context_.read_trusted(
      group, mode,
      [this, patience, mode, group, request = std::move(request), wake = std::move(wake),
       done = std::move(done)](const host::ReadPermit& permit) mutable {
        if (restore_mark_of(group, permit).closes_span(request.key, request.keys_end())) {
          auto retry = [this, patience, mode, group, request,
                        wake = std::move(wake)](WatchDone reply) mutable {
            find_watch(patience, mode, group, std::move(request), std::move(wake),
                       std::move(reply));
          };
          return reopen_or_refuse(context_, executor_, group, std::move(done), std::move(retry));
        }
        if (permit.status) {
          return start_watch(patience, mode, group, permit, std::move(request), std::move(wake),
                             std::move(done));
        }
        on(executor_, [this, group, status = permit.status, done = std::move(done)]() mutable {
          finder_.refuse(GroupFinder::kKeys, group, status, std::move(done));
        });
      },
      patience);
}

void NodeService::start_watch(const host::Patience& patience, host::ReadMode mode, GroupId group,
                              const host::ReadPermit& permit, WatchRequest request, Task wake,
                              WatchDone done) {
  // Without the registry, a missing history would be taken for that of all members.
  const bool lacks_registry = context_.controller && context_.controller->view()->empty();
  if (!is_in_contact(*context_.host, permit) || lacks_registry) {
    return reply_on(executor_, std::move(done), {out_of_contact(group)});
  }
  std::shared_ptr<const kv::KvReader> reader;
  if (group) reader = kv::reader_of(*permit.state_machine);
  const kv::RangeDescriptor range = reader ? reader->descriptor() : kv::RangeDescriptor();
  if (range.kind == kv::RangeDescriptor::Kind::kStore) {
    return reply_on(executor_, std::move(done), {is_a_store(group)});
  }
  const kv::Revision revision = range.revision_at(permit.applied_index);
  std::shared_ptr<GroupFeed> feed = context_.watch_feed->open(group, revision);
  if (is_range_group(group) && !range.owns(request.key, request.keys_end())) {
    return reply_on(executor_, std::move(done), {range_moved()});
  }
  if (!request.from && permit.lacks_entries && mode == host::ReadMode::kLocal) {
    // The watch would begin so far in the past that no other member might be able to continue it.
    MR_COVERAGE("service: a new watch waits until its replica has caught up");
    return find_watch(patience, host::ReadMode::kLinearizable, group, std::move(request),
                      std::move(wake), std::move(done));
  }
  if (request.from > revision) {
    // This replica may only lag. But a position that is still ahead after a linearizable read comes
    // from another history, and waiting for it would skip all changes until then.
    if (mode != host::ReadMode::kLocal)
      return reply_on(executor_, std::move(done), {WatchAnswer()});
    return find_watch(patience, host::ReadMode::kLinearizable, group, std::move(request),
                      std::move(wake), std::move(done));
  }
  if (is_range_group(group) && request.from) {
    std::optional<WatchDispatcher::Lineage> lineage =
        context_.watch_feed->lineage_of(group, request.key, request.keys_end(), *request.from);
    if (!lineage) {
      feed.reset();
    } else if (lineage->is_pending) {
      return reply_on(executor_, std::move(done), {range_moved()});
    } else {
      request.lineage = std::move(*lineage);
    }
  }
  // Further splits and merges do not change a lineage, so they need not interrupt its reader.
  if (is_range_group(group) && !request.lineage.through) {
    request.is_whole = [reader, version = range.version] {
      return reader->descriptor().version == version;
    };
  }
  const Position position{permit.term, LogIndex(revision.value), permit.leader.node()};
  const uint64_t weakenings = feed ? feed->weakenings() : 0;
  on(executor_, [this, group, position, weakenings, request = std::move(request),
                 feed = std::move(feed), wake = std::move(wake), done = std::move(done)]() mutable {
    if (!feed) return done({WatchAnswer(), position});
    const auto probe = std::make_shared<ContactProbe>(*context_.host, group, executor_,
                                                      *context_.clock, std::move(wake));
    const bool starts_now = !request.from;
    const std::function<bool()> has_its_keys = std::move(request.is_whole);
    request.is_whole = [&context = context_, group, probe, has_its_keys, weakenings,
                        &changes = *feed] {
      return changes.weakenings() == weakenings && probe->is_in_contact() &&
             context.replica_trust(group) == ReplicaTrust::kTrusted &&
             (!has_its_keys || has_its_keys());
    };
    WatchAnswer started{Watch::start(std::move(feed), std::move(request), executor_,
                                     *context_.clock, [probe] { probe->wake(); })};
    // If the range has split since the check above, the watch may start at a revision that the
    // parent has reached afterwards. That is no position for the keys that have left.
    if (starts_now && has_its_keys && !has_its_keys()) return done({range_moved()});
    done({std::move(started), position});
  });
}

}  // namespace multiraft::service
