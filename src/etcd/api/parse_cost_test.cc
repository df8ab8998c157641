#include "etcd/api/parse_cost.h"

#include <gtest/gtest.h>

#include <string>

#include "etcd/api/validation.h"

namespace multiraft::etcd_api {
namespace {

size_t cost_as_txn(std::string_view message) {
  return object_bytes_of(*etcdserverpb::TxnRequest::descriptor(), message);
}

TEST(ParseCost, LargestTransaction_IsCovered_AndStaysBelowTheLimit) {
  etcdserverpb::TxnRequest txn;
  for (int i = 0; i < kTxnOperationsMax; ++i) {
    etcdserverpb::Compare& compare = *txn.add_compare();
    compare.set_key("k");
    compare.set_target(etcdserverpb::Compare::VALUE);
    compare.set_value("v");
    for (etcdserverpb::RequestOp* operation : {txn.add_success(), txn.add_failure()}) {
      etcdserverpb::PutRequest& put = *operation->mutable_request_put();
      put.set_key("k");
      put.set_value("v");
      put.set_lease(1);
    }
  }
  const size_t cost = cost_as_txn(txn.SerializeAsString());
  EXPECT_GE(cost, txn.SpaceUsedLong());
  EXPECT_LE(cost, kObjectBytesMax);
}

TEST(ParseCost, EmptyOperationsAndUnknownFields_ExceedTheLimit) {
  for (const char tag : {'\x12', '\x7a', '\x7b'}) {
    std::string message;
    while (message.size() < kRequestBytesMax) message.append({tag, '\0'});
    EXPECT_GT(cost_as_txn(message), kObjectBytesMax) << int{tag};
  }
}

TEST(ParseCost, DeepNesting_EndsTheCount) {
  std::string message;
  // Each level claims to reach beyond the end.
  for (int i = 0; i < 100'000; ++i) message += "\x12\xff\xff\x7f\x22\xff\xff\x7f";
  EXPECT_LT(cost_as_txn(message), 10'000U);
}

}  // namespace
}  // namespace multiraft::etcd_api
