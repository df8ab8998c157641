#pragma once
// Takes one round of a cut to one node, and says which nodes have the ranges of a span.

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/call_payload.h"
#include "keyspace/range_caller.h"
#include "service/history/range_history.h"

namespace multiraft::keyspace {

using RangeReports = std::vector<service::RangeReport>;
using RangesByNode = std::map<NodeId, std::vector<service::CutRequest::Range>>;

/// The ranges that have keys of the span, as far as this node knows.
std::vector<service::KeyRange> ranges_of_span(const service::RangeDirectory& directory,
                                              const std::string& start, const std::string& end);
/// The same for each node that has a replica.
RangesByNode replicas_of_span(const service::Service& service, const std::string& start,
                              const std::string& end);

/// The reports of leaders, sorted by key. Of two that overlap, it takes the one with newer
/// boundaries or the higher term.
std::vector<const service::RangeReport*> leaders_among(const RangeReports& reports);
/// The first key of the span for which none of these leaders has reported; nullopt if there is
/// none.
std::optional<std::string> first_gap(const std::vector<const service::RangeReport*>& leaders,
                                     const std::string& start, const std::string& end);

/// `done` comes once, after this returns. It gets nullopt if the node has not responded in the time
/// that so many ranges may take.
void ask_for_round(RangeCaller& ranges, NodeId node, service::CutRequest request,
                   size_t range_count, Callback<void(std::optional<service::RoundReports>)> done);

/// Answers a round that another node has sent.
void serve_cut_round(RangeCaller& ranges, const CallPayload& request,
                     Callback<void(Result<CallPayload>)> done);

}  // namespace multiraft::keyspace
