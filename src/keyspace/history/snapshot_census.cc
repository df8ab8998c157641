#include "keyspace/history/snapshot_census.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <memory>
#include <utility>

#include "base/field_codec.h"
#include "base/span.h"
#include "keyspace/history/cut_messages.h"

namespace multiraft::keyspace {
namespace {

/// Longer than the round on the other node, which ends even if one of its workers hangs.
constexpr int64_t kCensusTimeoutNs = 3 * env::kSecond;

/// Adds up what ranges or nodes report.
class CensusTally {
 public:
  explicit CensusTally(CensusQuery query) : query_(std::move(query)) {}

  void add_leader(service::RangeReport leader) { leaders_.push_back(std::move(leader)); }

  void add(const kv::Pin& pin, uint64_t bytes) {
    if (pin.is_feed() || pin.id < query_.number) return;
    if (query_.wants_parts) {
      if (pin.id == query_.number) entries_.try_emplace({pin.id, pin.start}, Census::Entry{pin});
      return;
    }
    const auto [place, is_new] = entries_.try_emplace({pin.id, {}});
    if (is_new) place->second.pin = pin;
    widen(place->second.pin, pin);
    place->second.bytes += bytes;
    if (entries_.size() > kCensusSnapshotsMax) entries_.erase(std::prev(entries_.end()));
  }

  Census take() {
    Census census{std::move(leaders_), {}};
    for (auto& each : entries_) census.entries.push_back(std::move(each.second));
    return census;
  }

 private:
  static void widen(kv::Pin& whole, const kv::Pin& part) {
    if (part.start < whole.start) whole.start = part.start;
    if (ends_before(whole.end, part.end)) whole.end = part.end;
    whole.expires_at = std::min(whole.expires_at, part.expires_at);
  }

  const CensusQuery query_;
  RangeReports leaders_;
  std::map<std::pair<uint64_t, std::string>, Census::Entry> entries_;
};

void take_census_here(RangeCaller& ranges, const CensusQuery& query, Callback<void(Census)> done) {
  const NodeId here = ranges.service.node();
  service::CutRequest survey{.start = query.start, .end = query.end};
  survey.ranges = std::move(replicas_of_span(ranges.service, query.start, query.end)[here]);
  auto count = [&ranges, query,
                done = std::move(done)](std::optional<service::RoundReports> round) mutable {
    CensusTally tally(query);
    if (!round) round.emplace();
    for (service::RangeReport& report : round->reports) {
      if (report.state == service::RangeReport::State::kFollows) continue;
      const kv::Pins pins = std::exchange(report.pins, {});
      for (const kv::Pin& part : pins.parts()) {
        if (part.overlaps(query.start, query.end)) tally.add(part, 0);
      }
      tally.add_leader(std::move(report));
    }
    Census census = tally.take();
    if (!query.wants_parts) {
      for (Census::Entry& entry : census.entries) {
        entry.bytes = ranges.service.range_history()->snapshot_bytes(entry.pin.id);
      }
    }
    done(std::move(census));
  };
  const size_t range_count = survey.ranges.size();
  ask_for_round(ranges, here, std::move(survey), range_count, std::move(count));
}

}  // namespace

void take_census(RangeCaller& ranges, CensusQuery query, Callback<void(Census)> done) {
  struct Open {
    CensusTally tally;
    Callback<void(Census)> done;
    size_t nodes = 1;
  };
  const auto open = std::make_shared<Open>(Open{CensusTally(query), std::move(done)});
  const auto take = [open](Census part) {
    for (service::RangeReport& leader : part.leaders) open->tally.add_leader(std::move(leader));
    for (const Census::Entry& entry : part.entries) open->tally.add(entry.pin, entry.bytes);
    if (--open->nodes == 0) open->done(open->tally.take());
  };
  const CallPayload request = SharedBytes::copy_of(encode_census_query(query));
  for (const auto& each : replicas_of_span(ranges.service, query.start, query.end)) {
    const NodeId node = each.first;
    if (node == ranges.service.node() || ranges.is_stopped() || ranges.peers.is_silent(node))
      continue;
    ++open->nodes;
    ranges.peers.ask(node, request, kCensusTimeoutNs, [take](const Result<CallPayload>& answer) {
      take((answer ? decode_census(answer->body.view()) : std::nullopt).value_or(Census()));
    });
  }
  take_census_here(ranges, query, take);
}

void serve_census(RangeCaller& ranges, const CallPayload& request,
                  Callback<void(Result<CallPayload>)> done) {
  const std::optional<CensusQuery> query = decode_census_query(request.body.view());
  if (!query) return done(Status(StatusCode::kInvalidArgument, "the query is malformed"));
  take_census_here(ranges, *query, [done = std::move(done)](const Census& census) mutable {
    done(CallPayload(SharedBytes::copy_of(encode_census(census))));
  });
}

std::string encode_census_query(const CensusQuery& query) {
  return encode_fields(keys_operation::kCensus, query.start, query.end, query.number,
                       query.wants_parts);
}

std::optional<CensusQuery> decode_census_query(std::string_view bytes) {
  uint8_t operation = 0;
  CensusQuery query;
  if (!decode_fields(bytes, operation, query.start, query.end, query.number, query.wants_parts) ||
      operation != keys_operation::kCensus) {
    return std::nullopt;
  }
  return query;
}

std::string encode_census(const Census& census) {
  std::string bytes;
  ByteWriter out(bytes);
  out.sized(encode_cut_reports(census.leaders).view());
  for (const Census::Entry& entry : census.entries) {
    kv::encode_pin(entry.pin, out);
    out.u64(entry.bytes);
  }
  return bytes;
}

std::optional<Census> decode_census(std::string_view bytes) {
  ByteReader in(bytes);
  std::optional<RangeReports> leaders = decode_cut_reports(in.sized());
  if (!leaders) return std::nullopt;
  Census census{std::move(*leaders), {}};
  while (!in.failed() && in.remaining() > 0) {
    Census::Entry& entry = census.entries.emplace_back();
    if (!kv::decode_pin(in, entry.pin)) return std::nullopt;
    entry.bytes = in.u64();
  }
  if (!in.complete()) return std::nullopt;
  return census;
}

}  // namespace multiraft::keyspace
