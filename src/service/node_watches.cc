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
namespace {

/// An empty key is the end of the keyspace, on either side.
bool ends_by(const std::string& end, const std::string& boundary) {
  return boundary.empty() || (!end.empty() && end <= boundary);
}

/// The feed that has the first changes that the request asks for; null if none has all of them.
/// After a merge that is the feed of the range that had the keys, and the watch ends with it.
std::shared_ptr<GroupFeed> feed_for(std::shared_ptr<GroupFeed> feed, WatchRequest& request) {
  const std::string end = request.keys_end();
  while (feed && request.from) {
    const std::optional<GroupFeed::Annex> annex =
        feed->annex_after(*request.from, request.key, end);
    if (!annex) break;
    MR_COVERAGE("service: watch reads the changes from before a merge");
    feed = request.key >= annex->start && ends_by(end, annex->end) ? annex->feed : nullptr;
    request.split_at = annex->at;
  }
  return feed;
}

}  // namespace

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
  if (!is_range_group(group)) {
    const auto view = context_.controller->view();
    const registry::GroupRecord* const record = view->group(group);
    if (record == nullptr) return {};
    if (!record->founders.empty()) founder = record->founders.front();
  }
  std::array<char, 16> digits{};
  const uint64_t name = kv::crc64(encode_fields(id, founder));
  return {digits.data(), std::to_chars(digits.data(), digits.data() + digits.size(), name, 16).ptr};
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
        // The parent is not here, so neither is its history.
        if (request.split_at) return reply_on(executor_, std::move(done), {WatchAnswer()});
        on(executor_, [this, group, status = permit.status, done = std::move(done)]() mutable {
          finder_.refuse(GroupFinder::kKeys, group, status, std::move(done));
        });
      },
      patience);
}

void NodeService::start_watch(const host::Patience& patience, host::ReadMode mode, GroupId group,
                              const host::ReadPermit& permit, WatchRequest request, Task wake,
                              WatchDone done) {
  // A parent only hands out what it has, and ends. Without the registry, a missing history would
  // be taken for that of all members.
  const bool lacks_registry = context_.controller && context_.controller->view()->empty();
  if (!request.split_at && (!is_in_contact(*context_.host, permit) || lacks_registry)) {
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
  // A parent has all earlier changes of the keys only once it has applied the split.
  const bool fits = request.split_at ? range.version > 0 && !range.contains(request.key)
                                     : range.owns(request.key, request.keys_end());
  if (is_range_group(group) && !fits) return reply_on(executor_, std::move(done), {range_moved()});
  if (!request.split_at && request.from > revision) {
    // This replica may only lag. But a position that is still ahead after a linearizable read comes
    // from another history, and waiting for it would skip all changes until then.
    if (mode != host::ReadMode::kLocal)
      return reply_on(executor_, std::move(done), {WatchAnswer()});
    return find_watch(patience, host::ReadMode::kLinearizable, group, std::move(request),
                      std::move(wake), std::move(done));
  }
  if (is_range_group(group)) {
    const std::shared_ptr<GroupFeed> own = feed;
    feed = feed_for(own, request);
    // The changes from before a split are in the parent's history. The registry cannot name the
    // parent, because it learns of a split later than the replicas do.
    const std::optional<WatchFeed::Origin> origin = context_.watch_feed->origin_of(group);
    if (feed == own && origin && request.from && *request.from < origin->at) {
      // The range may have got some of the keys later, by a merge.
      if (!ends_by(request.keys_end(), origin->end)) {
        return reply_on(executor_, std::move(done), {WatchAnswer()});
      }
      request.split_at = origin->at;
      return find_watch(patience, host::ReadMode::kLocal, origin->parent, std::move(request),
                        std::move(wake), std::move(done));
    }
    request.is_whole = [reader, version = range.version] {
      return reader->descriptor().version == version;
    };
  }
  const Position position{permit.term, LogIndex(revision.value), permit.leader.node()};
  on(executor_, [this, group, position, request = std::move(request), feed = std::move(feed),
                 wake = std::move(wake), done = std::move(done)]() mutable {
    if (!feed) return done({WatchAnswer(), position});
    const auto probe = std::make_shared<ContactProbe>(*context_.host, group, executor_,
                                                      *context_.clock, std::move(wake));
    const bool starts_now = !request.from;
    const std::function<bool()> has_its_keys = std::move(request.is_whole);
    request.is_whole = [probe, has_its_keys] {
      return probe->is_in_contact() && (!has_its_keys || has_its_keys());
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
