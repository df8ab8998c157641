#pragma once
// A receipt is the response to a command, as the leader sends it to the member that proposed the
// command. That member uses it only if it cannot apply the command soon. Only successful writes of
// keys and leases have a receipt, and only if their response needs no further reads.

#include <optional>
#include <string_view>

#include "etcd/mvcc/command.h"
#include "etcd/mvcc/types.h"
#include "multiraft/bytes.h"

namespace multiraft::mvcc {

/// Returns nothing if this kind of command has no receipts.
SharedBytes encode_receipt(Kind kind, const google::protobuf::Message& response);
std::optional<Answer> decode_receipt(std::string_view receipt);

}  // namespace multiraft::mvcc
