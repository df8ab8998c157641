// The part of NodeService that reads the pages of scans.

#include <atomic>
#include <functional>
#include <memory>
#include <utility>

#include "base/coverage.h"
#include "kv/command.h"
#include "service/authorization.h"
#include "service/loss_gate.h"
#include "service/node_reading.h"
#include "service/patience.h"
#include "service/restore_gate.h"
#include "service/store_guard.h"
#include "service/txn/lock_wait.h"

namespace multiraft::service {
namespace {

/// A worker reads at most this many keys of a range at once; the pool does larger reads.
constexpr size_t kScanItemsOnWorker = 256;
constexpr size_t kPageBytesMax = 4 * limits::kMiB;
/// For so long after a page of a range has needed a turn, its next pages expect to need one.
constexpr int64_t kExpectsTurnNs = env::kSecond;

}  // namespace

struct NodeService::PageRead {
  Account account;
  GroupId group;
  ScanQuery query;
  ReadOptions options;
  bool ends_at_lock = heeds_locks(group, options) && !query.count_only;
  std::optional<std::pair<std::string, std::string>> awaited =
      heeds_locks(group, options) ? awaited_by(query) : std::nullopt;
  /// The other keys of a page have no locks at all.
  bool is_exact = awaited && heeds_adds(group, options);
  bool may_take_turn = ends_at_lock && heeds_adds(group, options);
  /// Nothing limits the deleted rows between the saved rows of a snapshot.
  Effort effort =
      options.snapshot == 0 && !query.count_only && query.items_max <= kScanItemsOnWorker
          ? Effort::kSomeKeys
          : Effort::kPoolOnly;
  WholePage whole_page{};
  bool is_peek = false;  ///< Its page is dropped, and must not count as the load of the range.
};

void NodeService::scan(const Caller& caller, GroupId group, ScanQuery query,
                       const ReadOptions& options, Callback<void(Reply<ScanAnswer>)> done) {
  if (Refusal refused = authorize(caller, group, {auth::Role::kReader, query.start, query.end})) {
    return done({*refused});
  }
  if (is_closed_store(*context_.controller, group)) return done({is_a_store(group)});
  if (const uint64_t fence = loss_in_span(context_, group, query.start, query.end)) {
    return refuse_lost_keys(
        context_, executor_, fence, std::move(done),
        std::bind_front(&NodeService::scan, this, caller, group, query, options));
  }
  if (is_span_restoring(context_, group, query.start, query.end)) {
    auto retry = [this, caller, group, query, options](auto reply) mutable {
      scan(caller, group, std::move(query), options, std::move(reply));
    };
    return refuse_while_restoring(context_, executor_, std::move(done), std::move(retry));
  }
  auto read = std::make_shared<PageRead>(caller.account, group, std::move(query), options);
  const auto turn = page_turns_.find(group);
  if (read->may_take_turn && turn != page_turns_.end() && context_.clock->now() < turn->second) {
    return peek_at_page(std::move(read), std::move(done));
  }
  read_whole_page(std::move(read), std::move(done));
}

Result<ScanAnswer> NodeService::fetch_page(const PageReadPtr& read, const Account& account,
                                           const kv::KvReader& reader, kv::ReadTier tier) const {
  const ScanQuery& query = read->query;
  // Reserve memory before reading, because the size of the page is unknown.
  const Result<admission::Charge> reserved = account.charge(kPageBytesMax);
  if (!reserved) return reserved.status();
  kv::ScanRequest request;
  request.start = query.start;
  request.end = query.end;
  request.items_max = query.items_max;
  request.bytes_max = kPageBytesMax;
  request.reverse = query.reverse;
  request.keys_only = query.keys_only;
  request.count_only = query.count_only;
  request.tier = tier;
  request.ends_at_lock = read->ends_at_lock;
  request.heeds_adds = read->is_exact;
  request.snapshot = read->options.snapshot;
  request.heeds_fences = true;
  request.fence_token = query.fence_token;
  Result<kv::ScanPage> page = reader.scan(request);
  if (!page) return page.status();
  if (read->may_take_turn) MR_RETURN_IF_ERROR(read->whole_page.measure(reader, request, *page));
  // A restore may have begun while this read was waiting.
  if (reader.descriptor().restore.closes_span(query.start, query.end)) return closed_keys_status();
  ScanAnswer answer{std::move(*page), nullptr};
  size_t bytes = 0;
  for (const kv::KvItem& item : answer.page.items) bytes += item.key.size() + item.value.size();
  if (read->is_peek) {
    admission::Meter::count(bytes);
  } else {
    count_read(read->group, query.start, bytes);
  }
  answer.charge =
      MemoryCharge::take(account.memory(), bytes + answer.page.items.size() * sizeof(kv::KvItem));
  if (!answer.charge) return admission::no_memory();
  return answer;
}

void NodeService::read_page(const PageReadPtr& read, const ReadOptions& of_permit, ScanDone done) {
  auto is_closed = [read](const kv::RestoreMark& mark) {
    return mark.closes_span(read->query.start, read->query.end);
  };
  auto permitted = [this, read, done = std::move(done)](const host::ReadPermit& permit) mutable {
    auto fetch = std::bind_front(&NodeService::fetch_page, this, read);
    const auto& awaited = read->awaited;
    if (permit.status && read->is_exact && read->ends_at_lock && has_adds(permit, awaited->first)) {
      return read_in_turn(read->account, read->group, selectors_of({{awaited->first}}),
                          read->effort, std::move(fetch), std::move(done));
    }
    auto page = reading(read->account, read->group, read->options, read->effort, std::move(fetch),
                        std::move(done));
    if (!permit.status || !awaited) return page(permit);
    await_locks(context_, read->account, read->group, permit, awaited->first, awaited->second,
                std::move(page));
  };
  permit_open(patience_of(read->account), read->group, of_permit, std::move(is_closed),
              std::move(permitted));
}

void NodeService::read_whole_page(PageReadPtr read, ScanDone done) {
  if (!read->may_take_turn) return read_page(read, read->options, std::move(done));
  ScanDone first = [this, read, done = std::move(done)](Reply<ScanAnswer> cut) mutable {
    Selectors keys = read->whole_page.take_keys();
    if (!cut.is_ok() || !keys) return done(std::move(cut));
    expect_page_turns(read->group);
    ScanDone better = [cut = std::move(cut),
                       done = std::move(done)](Reply<ScanAnswer> whole) mutable {
      done(std::move(whole.is_ok() || whole.error().reason == kAtLeader ? whole : cut));
    };
    read_in_turn(read->account, read->group, std::move(keys), read->effort,
                 std::bind_front(&NodeService::fetch_page, this, read), std::move(better));
  };
  read_page(read, read->options, std::move(first));
}

void NodeService::expect_page_turns(GroupId range) {
  const env::MonotonicTime now = context_.clock->now();
  if (!page_turns_.contains(range)) {
    std::erase_if(page_turns_, [now](const auto& each) { return each.second <= now; });
  }
  page_turns_[range] = now + kExpectsTurnNs;
}

/// The local state shows whether the page needs a turn. That saves a follower the round trip for
/// its permit, and lets the leader get its own while it waits for the turn.
void NodeService::peek_at_page(PageReadPtr read, ScanDone done) {
  read->is_peek = true;
  ScanDone peeked = [this, read, done = std::move(done)](const Reply<ScanAnswer>&) mutable {
    read->is_peek = false;
    Selectors keys = read->whole_page.take_keys();
    if (!keys) return read_whole_page(std::move(read), std::move(done));
    expect_page_turns(read->group);
    read_page_in_turn(std::move(read), std::move(keys), std::move(done));
  };
  permit(patience_of(read->account), read->group, Consistency::kLocal,
         reading(read->account, read->group, {}, read->effort,
                 std::bind_front(&NodeService::fetch_page, this, read), std::move(peeked)));
}

void NodeService::read_page_in_turn(PageReadPtr read, Selectors keys, ScanDone done) {
  const auto is_confirmed = std::make_shared<std::atomic<bool>>(false);
  permit(patience_of(read->account), read->group, read->options,
         [is_confirmed](const host::ReadPermit& permit) { *is_confirmed = permit.status.is_ok(); });
  auto granted = [this, read, is_confirmed, done = std::move(done)](const host::ReadPermit& permit,
                                                                    uint64_t turn) mutable {
    if (permit.status.code() == StatusCode::kWrongNode) {
      return refuse_read(read->group, {}, permit, std::move(done));
    }
    // The state only advances, so after one confirmation any later state will do. If the turn was
    // refused, the page ends before the first lock.
    if (*is_confirmed) MR_COVERAGE("service: a page is confirmed while it waits for its turn");
    read_page(
        read, *is_confirmed ? ReadOptions(Consistency::kLocal) : read->options,
        [this, range = read->group, turn, done = std::move(done)](Reply<ScanAnswer> page) mutable {
          end_turn(range, turn);
          done(std::move(page));
        });
  };
  take_turn(read->account, read->group, std::move(keys), {}, std::move(granted));
}

}  // namespace multiraft::service
