#include "keyspace/txn/questions.h"

#include <algorithm>
#include <utility>

#include "base/call_operations.h"
#include "base/field_codec.h"

namespace multiraft::keyspace {
namespace {

constexpr int64_t kQuestionTimeoutNs = env::kSecond;

void ask_question(RangeCaller& ranges, NodeId node, uint8_t question, uint64_t about,
                  Callback<void(Result<CallPayload>)> done) {
  const std::string request = encode_fields(question, about);
  if (node == ranges.service.node()) {
    return done(answer_question(*ranges.options.transactions, wall_time_of(ranges.clock), request));
  }
  if (ranges.peers.is_silent(node))
    return done(Status(StatusCode::kUnavailable, "it is unreachable"));
  ranges.peers.ask(node, SharedBytes::copy_of(request), kQuestionTimeoutNs, std::move(done));
}

std::string encode_lock_report(const kv::TxnRows& rows, kv::WallTime now) {
  const auto age_ms = [now](const kv::Holder& holder) {
    return std::max(now, holder.since).value - holder.since.value;
  };
  std::vector<std::pair<const std::string*, const kv::Holder*>> oldest;
  rows.for_each_lock([&](const std::string& key, const kv::Holder& holder) {
    const auto place = std::ranges::find_if(
        oldest, [&](const auto& other) { return age_ms(*other.second) < age_ms(holder); });
    oldest.emplace(place, &key, &holder);
    if (oldest.size() > LockReport::kListedMax) oldest.pop_back();
  });
  std::string bytes = encode_fields(uint64_t{rows.locks.size() + rows.spans.size()});
  for (const auto& [key, holder] : oldest) {
    bytes += encode_fields(*key, holder->id.home, holder->coordinator.node, age_ms(*holder));
  }
  return bytes;
}

}  // namespace

void ask_if_running(RangeCaller& ranges, const kv::Coordinator& coordinator,
                    Callback<void(bool)> done) {
  ask_question(ranges, coordinator.node, keys_operation::kIsRunning, coordinator.attempt,
               [done = std::move(done)](const Result<CallPayload>& answer) mutable {
                 done(answer && answer->body.view() == "\x01");
               });
}

void Router::locks(const Caller& caller, GroupId range, NodeId node,
                   Callback<void(Result<LockReport>)> done) {
  if (ranges_->options.transactions == nullptr) return done(LockReport());
  auto answered = [caller, done = std::move(done)](const Result<CallPayload>& answer) mutable {
    Result<LockReport> report = answer ? decode_lock_report(answer->body) : answer.status();
    if (!report) return done(std::move(report));
    for (LockReport::Held& held : report->oldest) {
      for (std::string* key : {&held.key, &held.home}) {
        const auto read = auth::Interval::key(auth::Role::kReader, *key);
        if (service::authorize(caller, kFirstRangeGroup, read)) key->clear();
      }
    }
    done(std::move(report));
  };
  ask_question(*ranges_, node, keys_operation::kLocks, range.value, std::move(answered));
}

bool is_question(std::string_view request) {
  return has_operation(request, keys_operation::kIsRunning) ||
         has_operation(request, keys_operation::kLocks);
}

Result<CallPayload> answer_question(Transactions& transactions, kv::WallTime now,
                                    std::string_view request) {
  uint8_t question = 0;
  uint64_t about = 0;
  if (!decode_fields(request, question, about)) {
    return Status(StatusCode::kInvalidArgument, "a malformed question");
  }
  if (question == keys_operation::kIsRunning) {
    return CallPayload(SharedBytes::copy_of(encode_fields(transactions.is_running(about))));
  }
  std::string report = encode_lock_report({}, now);
  for (const auto& table : transactions.tables().busy()) {
    if (table->group().value != about) continue;
    table->inspect([&](const kv::TxnRows& rows) { report = encode_lock_report(rows, now); });
  }
  return CallPayload(SharedBytes::copy_of(report));
}

Result<LockReport> decode_lock_report(std::string_view bytes) {
  ByteReader in(bytes);
  LockReport report{in.u64(), {}};
  while (in.remaining() > 0 && report.oldest.size() < LockReport::kListedMax) {
    report.oldest.push_back(
        {std::string(in.sized()), std::string(in.sized()), NodeId(in.u64()), in.u64()});
  }
  if (!in.complete()) return Status(StatusCode::kInternal, "a malformed list of locks");
  return report;
}

}  // namespace multiraft::keyspace
