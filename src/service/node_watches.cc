// The part of NodeService that starts watches.

#include <utility>

#include "base/range_groups.h"
#include "service/node_service.h"
#include "service/replies.h"

namespace multiraft::service {
namespace {

/// The range from which this one was split; 0 if there is none. Ids grow with each split, and all
/// ranges between a parent and its offspring are newer than both.
GroupId parent_of(const registry::RangeMap& ranges, GroupId range, std::string_view start) {
  while (!start.empty()) {
    const registry::RangeEntry* before = ranges.find_below(start);
    if (before == nullptr || before->end != start) break;
    if (before->group < range) return before->group;
    start = before->start;
  }
  return {};
}

}  // namespace

void NodeService::watch(GroupId group, WatchRequest request, Task wake, WatchDone done) {
  // Any member can serve a watch: what it has not applied yet will come later.
  context_.host->read(
      group, host::ReadMode::kLocal,
      [this, group, request = std::move(request), wake = std::move(wake),
       done = std::move(done)](const host::ReadPermit& permit) mutable {
        if (permit.status) {
          return start_watch(group, permit, std::move(request), std::move(wake), std::move(done));
        }
        on(executor_, [this, group, status = permit.status,
                       is_parent = request.split_at.has_value(), done = std::move(done)]() mutable {
          if (is_parent) return done({WatchAnswer(), {}});
          if (status.code() != StatusCode::kNotFound) {
            return done(failure<WatchAnswer>(service::to_error(status)));
          }
          finder_.find(group, [done = std::move(done)](Error error) mutable {
            done(failure<WatchAnswer>(std::move(error)));
          });
        });
      });
}

void NodeService::start_watch(GroupId group, const host::ReadPermit& permit, WatchRequest request,
                              Task wake, WatchDone done) {
  std::shared_ptr<const kv::KvReader> reader;
  if (group) reader = static_cast<const kv::KvStateMachine&>(*permit.state_machine).reader();
  const kv::RangeDescriptor range = reader ? reader->descriptor() : kv::RangeDescriptor();
  const kv::Revision revision = range.revision_at(permit.applied_index);
  std::shared_ptr<GroupFeed> feed = context_.watch_feed->open(group, revision);
  if (is_range_group(group)) {
    // A parent has all earlier changes of the keys only once it has applied the split.
    const bool fits = request.split_at ? range.version > 0 && !range.owns(request.key)
                                       : range.owns(request.key, request.keys_end());
    if (!fits) {
      return on(executor_,
                [done = std::move(done)]() mutable { done(failure<WatchAnswer>(range_moved())); });
    }
    const kv::Revision born = range.revision_at(kOffspringIndex);
    if (request.from && *request.from < born && !feed->history().find(*request.from)) {
      const auto view = context_.controller->view();
      if (const GroupId parent = parent_of(view->ranges(), group, range.start)) {
        request.split_at = born;
        return watch(parent, std::move(request), std::move(wake), std::move(done));
      }
    }
    request.is_whole = [reader, version = range.version] {
      return reader->descriptor().version == version;
    };
  }
  const Position position{permit.term, LogIndex(revision.value), permit.leader.node()};
  on(executor_, [this, position, request = std::move(request), feed = std::move(feed),
                 wake = std::move(wake), done = std::move(done)]() mutable {
    WatchAnswer started{Watch::start(std::move(feed), std::move(request), executor_,
                                     *context_.clock, std::move(wake))};
    done({std::move(started), position});
  });
}

}  // namespace multiraft::service
