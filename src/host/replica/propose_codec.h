#pragma once
// Encodes the answer to a forwarded write (wire::RequestKind::kPropose). The payload of the request
// is the command itself (docs/formats/wire.md).

#include "host/results.h"
#include "multiraft/bytes.h"
#include "multiraft/status.h"

namespace multiraft::host {

/// Layout: leader u64, index u64, term u64, code u64, the cost u64 unless it is 0, data. On error:
/// leader u64, then the text.
SharedBytes encode_write_result(const WriteResult& result);
/// `code` is that of the response. An answer that cannot be decoded is an unknown outcome.
WriteResult decode_write_result(StatusCode code, std::string_view payload);

}  // namespace multiraft::host
