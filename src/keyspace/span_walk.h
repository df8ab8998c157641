#pragma once
// The part of span_walk.cc that snapshots share with the router.

#include "keyspace/range_caller.h"

namespace multiraft::keyspace {

/// Router::scan() for a caller that is authorized.
void scan_span(RangeCaller& ranges, const Caller& caller, service::ScanQuery query,
               const service::ReadOptions& options, Router::Done<service::ScanAnswer> done);

}  // namespace multiraft::keyspace
