#pragma once
// Reads the spans of the comparison `count`. A span may have any number of deleted keys, so only
// the pool steps over many of them, and the worker then uses its list.

#include <string>
#include <string_view>
#include <vector>

#include "base/span.h"
#include "kv/rocks/rocks_engine.h"
#include "kv/transaction_reads.h"

namespace multiraft::kv {

class ReadAllowance;

struct CountedSpan {
  std::string start;
  std::string end;
  size_t count = 0;
  size_t bytes_max = kLookedBytesMax;  ///< The listing ends when all spans together exceed it.
};

/// A WalkSpan for an open view.
Status walk_view(const RocksState& state, const RocksView& view, ReadTier tier,
                 ReadAllowance& allowance, Span span, VisitRow visit);

/// Appends the keys that these counts will visit to `listed`, if the committed state is at this
/// index. After an error, which is usual with ReadTier::kCached, it has appended nothing.
Status list_counted(const RocksState& state, LogIndex at, ReadTier tier,
                    const std::vector<CountedSpan>& counts, std::vector<ListedSpan>& listed);

}  // namespace multiraft::kv
