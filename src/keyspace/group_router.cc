#include "keyspace/group_router.h"

#include <utility>

#include "keyspace/exactly_once.h"

namespace multiraft::keyspace {

void GroupRouter::write(const Caller& caller, GroupId group, std::string_view key,
                        SharedBytes command, Done<service::WriteAnswer> done) {
  const auto keys = auth::Interval::key(auth::Role::kWriter, key);
  if (auto refused = service::authorize(caller, group, keys)) return done({*refused});
  call_range<service::WriteAnswer>(ranges_, caller,
                                   {.kind = RangeRequest::Kind::kWrite,
                                    .key = std::string(key),
                                    .command = std::move(command),
                                    .group = group},
                                   std::move(done));
}

void GroupRouter::read(const Caller& caller, GroupId group, std::string key,
                       const service::ReadOptions& options, Done<service::ReadAnswer> done) {
  const auto keys = auth::Interval::key(auth::Role::kReader, key);
  if (auto refused = service::authorize(caller, group, keys)) return done({*refused});
  call_range<service::ReadAnswer>(ranges_, caller,
                                  {.kind = RangeRequest::Kind::kRead,
                                   .key = std::move(key),
                                   .options = options,
                                   .group = group},
                                  std::move(done));
}

void GroupRouter::scan(const Caller& caller, GroupId group, service::ScanQuery query,
                       const service::ReadOptions& options, Done<service::ScanAnswer> done) {
  const auth::Interval keys{auth::Role::kReader, query.start, query.end};
  if (auto refused = service::authorize(caller, group, keys)) return done({*refused});
  call_range<service::ScanAnswer>(ranges_, caller,
                                  {.kind = RangeRequest::Kind::kScan,
                                   .span = std::move(query),
                                   .options = options,
                                   .group = group},
                                  std::move(done));
}

void GroupRouter::erase(const Caller& caller, GroupId group, std::string start, std::string end,
                        std::string token, Done<service::WriteAnswer> done) {
  const auth::Interval keys{auth::Role::kWriter, start, end};
  if (auto refused = service::authorize(caller, group, keys)) return done({*refused});
  call_range<service::WriteAnswer>(ranges_, caller,
                                   {.kind = RangeRequest::Kind::kErase,
                                    .span = {std::move(start), std::move(end)},
                                    .token = std::move(token),
                                    .group = group},
                                   std::move(done));
}

void GroupRouter::transact(const Caller& caller, GroupId group, const kv::Transaction& transaction,
                           Done<service::WriteAnswer> done) {
  if (auto refused = service::authorize(caller, group, transaction)) return done({*refused});
  RangeRequest request = transaction_request(
      transaction, transaction_command(transaction, ranges_.peers.cluster_version()));
  request.group = group;
  call_range<service::WriteAnswer>(ranges_, caller, std::move(request), std::move(done));
}

}  // namespace multiraft::keyspace
