#pragma once
// Writes keys, values and the results of operations as JSON (docs/reference/http.md).

#include <string>
#include <string_view>

#include "keyspace/router.h"
#include "rest/charged_text.h"
#include "service/service.h"

namespace multiraft::rest {

/// ,"etag":"7","expires_at":"..."; the time only if there is one.
void append_version(std::string& out, kv::Revision revision, kv::WallTime expires_at);
/// {"key":"k","value":"v","etag":"7","expires_at":"..."}
void write_key_text(TextWriter& writer, std::string_view key, const service::ReadAnswer& answer);
/// {"items":[...],"next_page_token":"...","index":"9"}; `token` may be empty.
void write_page(TextWriter& writer, const kv::ScanPage& page, bool keys_only,
                std::string_view token);
/// {"succeeded":true,"index":"9","results":[...]}
void write_outcome(TextWriter& writer, const kv::Outcome& outcome);
/// {"results":[{"items":[...]},...],"consistent":true,"reserved":false}
void write_refresh(TextWriter& writer, const keyspace::RefreshAnswer& answer);
/// {"results":[{"status":204,"etag":"7"},...]}
void write_batch(TextWriter& out, const keyspace::BatchAnswer& answer);

}  // namespace multiraft::rest
