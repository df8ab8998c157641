#include "etcd/api/validation.h"

#include <google/protobuf/text_format.h>
#include <gtest/gtest.h>

#include <string>

#include "base/prng.h"

namespace multiraft::etcd_api {
namespace {

using etcdserverpb::TxnRequest;

TxnRequest txn_of(const std::string& text) {
  TxnRequest txn;
  EXPECT_TRUE(google::protobuf::TextFormat::ParseFromString(text, &txn)) << text;
  return txn;
}

Error error_of(const std::string& operation) {
  return validate(txn_of("failure { " + operation + " }"));
}

TEST(Validation, Operations_OfEitherBranch_GetEtcdsErrors) {
  EXPECT_EQ(error_of(""), kKeyNotFound);
  EXPECT_EQ(error_of("request_range {}"), kEmptyKey);
  EXPECT_EQ(error_of("request_range { key: 'k' sort_order: 3 }"), kInvalidSort);
  EXPECT_EQ(error_of("request_delete_range {}"), kEmptyKey);
  EXPECT_EQ(error_of("request_txn { compare {} }"), kEmptyKey);
  EXPECT_EQ(error_of("request_put { key: 'k' value: 'v' ignore_value: true }"), kValueProvided);
  EXPECT_EQ(error_of("request_put { key: 'k' lease: 1 ignore_lease: true }"), kLeaseProvided);
  EXPECT_EQ(error_of("request_put { key: '" + std::string(4'001, 'k') + "' }"), kKeyTooLong);
}

TEST(Validation, NestedOperations_ShareTheLimit) {
  TxnRequest txn = txn_of("success { request_txn {} }");
  TxnRequest& nested = *txn.mutable_success(0)->mutable_request_txn();
  for (const Limits limits : {Limits{.txn_operations = 128}, Limits()}) {
    while (nested.compare_size() < limits.txn_operations - 1) nested.add_compare()->set_key("k");
    EXPECT_FALSE(validate(txn, limits));
    nested.add_compare()->set_key("k");
    EXPECT_EQ(validate(txn, limits), kTooManyOperations);
  }
}

TEST(Validation, Size_IsLimitedForEachKindOfWrite_ButNotForReads) {
  const std::string key = "{ key: '" + std::string(2'000, 'k') + "' } ";
  const TxnRequest txn =
      txn_of("success { request_put " + key + "} failure { request_delete_range " + key + "}");
  const auto expect_limited = [](const auto& request) {
    EXPECT_FALSE(validate(request, {.request_bytes = request.ByteSizeLong()}));
    EXPECT_EQ(validate(request, {.request_bytes = request.ByteSizeLong() - 1}), kRequestTooLarge);
  };
  expect_limited(txn);
  expect_limited(txn.success(0).request_put());
  expect_limited(txn.failure(0).request_delete_range());
  EXPECT_FALSE(validate(txn_of("success { request_range " + key + "}"), {.request_bytes = 1'024}));
}

TEST(Validation, Key_MayBePutInBothBranches_ButNotBesideThem) {
  const std::string put = "{ request_put { key: 'k' } } ";
  const std::string nested = "success { request_txn { success " + put + "failure " + put + "} } ";
  EXPECT_FALSE(validate(txn_of(nested + "failure " + put)));
  EXPECT_EQ(validate(txn_of(nested + "success " + put)), kDuplicateKey);
}

TEST(Validation, RandomDeletions_CollideWithExactlyTheKeysInThem) {
  Prng random(1);
  const auto key = [&] { return std::string(1, "\0abcdefgh"[random.next() % 9]); };
  for (int round = 0; round < 5'000; ++round) {
    TxnRequest txn;
    const std::string put = key();
    const uint64_t place = random.next() % 5;
    bool collides = false;
    for (uint64_t i = 0; i < 5; ++i) {
      if (i == place) {
        txn.add_success()->mutable_request_put()->set_key(put);
        continue;
      }
      auto& deletion = *txn.add_success()->mutable_request_delete_range();
      deletion.set_key(key());
      if (random.next() % 3 != 0) deletion.set_range_end(key());
      collides = collides || RequestedKeys::of(deletion).contains(put);
    }
    ASSERT_EQ(validate(txn), collides ? kDuplicateKey : Error()) << txn.ShortDebugString();
  }
}

}  // namespace
}  // namespace multiraft::etcd_api
