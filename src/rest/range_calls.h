#pragma once
// Requests that concern several ranges of the sharded keyspace. Each range gets its part of the
// request, here or on another node. Each part is atomic, the whole is not.

#include <memory>
#include <string>

#include "api/transaction_body.h"
#include "http/exchange.h"
#include "rest/forwarder.h"
#include "service/service.h"

namespace multiraft::rest {

/// What such a request needs. All of it must outlive the request.
struct RangeCallContext {
  service::Service& service;
  Forwarder& forwarder;
  /// Parts may be sent to other nodes; otherwise they are refused.
  bool forwards = false;
  Caller caller;
};

/// Counts the keys in [start, end), one range after the other. Answers {"count":N}.
void count_keys(const RangeCallContext& context, http::ExchangePtr exchange, std::string start,
                std::string end, const service::ReadOptions& options);

/// Deletes the keys in [start, end), one range after the other. Answers 204.
void delete_keys(const RangeCallContext& context, http::ExchangePtr exchange, std::string start,
                 std::string end, std::string token);

/// Executes the operations in `body.transaction.then`: those of one range as a transaction, and all
/// ranges in parallel. Answers with one result per operation.
void run_batch(const RangeCallContext& context, http::ExchangePtr exchange,
               std::unique_ptr<api::TransactionBody> body);

}  // namespace multiraft::rest
