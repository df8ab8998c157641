#include <string>

#include "etcd/store/testing/sim_store.h"

namespace multiraft::etcd {
namespace {

class LargeRange : public testing::SimStoreTest {
 protected:
  static constexpr int kKeys = 8;

  /// The client has room for one piece.
  testing::Client start_list() {
    for (int i = 0; i < kKeys; ++i) put(0, std::to_string(i), value_);
    etcdserverpb::RangeRequest request;
    request.set_key("0");
    request.set_range_end("9");
    testing::Client client = start(1, "/etcdserverpb.KV/Range", request);
    client.call->window = 1;
    EXPECT_TRUE(hosts_.until([&] { return !client.call->received.empty(); }));
    return client;
  }

  const std::string value_ = std::string(300'000, 'v');
};

TEST_F(LargeRange, IsEncodedAsTheClientReads_FromOneState) {
  const testing::Client client = start_list();
  put(1, "7", "later");
  pass_s(50);
  EXPECT_EQ(client.call->received.size(), 1U);
  client.call->window = SIZE_MAX;
  client.handler->on_window();
  EXPECT_EQ(outcome(client), "");
  std::string message;
  for (const std::string& piece : client.call->received) message += piece;
  EXPECT_EQ(message.size(), client.call->piece_plan->message_bytes);
  etcdserverpb::RangeResponse response;
  ASSERT_TRUE(response.ParseFromString(message));
  ASSERT_EQ(response.kvs_size(), kKeys);
  EXPECT_TRUE(response.kvs(7).value() == value_);
}

TEST_F(LargeRange, ThatIsNotRead_EndsAfterAMinute) {
  const testing::Client client = start_list();
  pass_s(61);
  EXPECT_EQ(client.call->outcome, etcd_api::kTimedOut.text);
}

TEST_F(LargeRange, WhoseStoreClosesDuringAPiece_Ends) {
  const testing::Client client = start_list();
  client.call->window = SIZE_MAX;
  client.handler->on_window();
  at(1).close();
  pass_s(0.1);
  EXPECT_EQ(client.call->outcome, etcd_api::kStopped.text);
  EXPECT_EQ(client.call->received.size(), 1U);
}

}  // namespace
}  // namespace multiraft::etcd
