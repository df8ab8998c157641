#pragma once
// Which commands the locks of a range refuse. All replicas must agree on these rules.

#include <string_view>

#include "kv/applier.h"
#include "kv/txn/txn_table.h"

namespace multiraft::kv {

/// True if a lock is incompatible with one of the transaction's claims. Without `shares`, all
/// claims are exclusive.
bool is_any_locked(const TxnTable& table, const Transaction& transaction, bool shares);

/// True if the transaction's adds to this key have the same result, whichever locked adds are
/// applied before or after them.
Result<bool> has_room_for_adds(RowStore& rows, const Transaction& transaction,
                               std::string_view key);

/// True if a transaction that takes no locks must wait for those of others.
Result<bool> meets_lock(RowStore& rows, const Transaction& transaction);
/// The same for a command that is no step. A kExpire is never refused: its locked keys are taken
/// out, and are found again later.
Result<bool> meets_lock(RowStore& rows, CommandView& command);

}  // namespace multiraft::kv
