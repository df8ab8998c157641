#pragma once
// Responses that exist only in the pages of the index of idempotency keys
// (docs/adr/0064-an-index-of-idempotency-keys.md).
//
// Most requests are forgotten without ever being read, so their rows in Space::kIdempotency would
// be written and deleted for nothing. An **inline** response still counts as such a row: snapshots
// and hashes contain it. Before an index is discarded, its inline responses are **spilled**, which
// means that their rows are written after all.

#include <absl/functional/function_ref.h>
#include <rocksdb/db.h>

#include <memory>
#include <string>
#include <string_view>

#include "kv/record.h"
#include "kv/rocks/idempotency_rows.h"

namespace multiraft::kv {

/// Replaces `packed` by IndexEntry::response. False if this request needs a row.
bool pack_response(const RememberedRequest& request, const Execution& execution,
                   std::string& packed);
/// Replaces `stored` by the contents of the entry's row. False if its response is malformed.
bool unpack_response(const IndexEntry& entry, std::string& stored);

using TakeInlineRow = absl::FunctionRef<Status(std::string_view row, std::string_view stored)>;
/// Passes on the rows of the inline responses from one place up to another, in log order.
Status for_each_inline_row(GroupId group, EntryPlace place, EntryPlace end, ReadIndexPage read,
                           TakeInlineRow take);

/// Adds the inline responses to `rows`, which walks over `state` and keeps `snapshot` alive.
std::unique_ptr<RecordCursor> with_inline_rows(std::unique_ptr<RecordCursor> rows, rocksdb::DB& db,
                                               GroupId group, const StatePosition& state,
                                               const rocksdb::Snapshot* snapshot);

}  // namespace multiraft::kv
