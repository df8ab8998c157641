// Tagged fields reach only the nodes whose handshake shows that they can read them.

#include <gtest/gtest.h>

#include <cstdint>
#include <memory>

#include "base/tagged_fields.h"
#include "env/posix/posix_env.h"
#include "transport/testing/test_node.h"
#include "wire/batch.h"

namespace multiraft::transport {
namespace {

/// The parameter is the cluster version that the other node announces.
class PeerTagsTest : public ::testing::TestWithParam<uint32_t> {
 protected:
  static bool reads_tags() { return GetParam() >= 7; }
  static void greet(RawConnection& connection, wire::Hello hello) {
    hello.incarnation = 20;
    hello.cluster_version_max = GetParam();
    ASSERT_EQ(connection.greet(hello).code, StatusCode::kOk);
  }
  static void ask(RawConnection& connection) {
    wire::BatchEncoder batch;
    batch.add(wire::Request{1, wire::RequestKind::kAdmin, {}, {}});
    for (const std::string_view part : batch.finish()) connection.write(std::string(part));
  }

  const SharedBytes hint_ = with_tagged({}, CallTag::kShortHistoryBytes, uint64_t{5});
  const wire::Request scan_{.id = 2,
                            .kind = wire::RequestKind::kAdmin,
                            .group = {},
                            .payload = {},
                            .tags = with_tagged({}, CallTag::kFenceToken, uint64_t{6})};
  std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
  TestNode node_{*env_, 1};
};

TEST_P(PeerTagsTest, RequestWithARequiredField_IsRefusedLocallyForVersion050) {
  TestNode other(*env_, 2, {.incarnation = 20});
  const wire::Hello hello = hello_from(2, node_);
  node_.meet(other);
  RawConnection connection(*env_, node_.address());
  greet(connection, hello);
  ask(connection);
  ASSERT_TRUE(node_.seen().wait_for([](const Seen& seen) { return !seen.requests.empty(); }));
  node_.run([&](WorkerTransport& worker) {
    EXPECT_EQ(worker.send(other.id(), scan_).code(),
              reads_tags() ? StatusCode::kOk : StatusCode::kUnavailable);
    const Process asker{other.id(), 20};
    EXPECT_TRUE(worker.send(asker, wire::Response{1, StatusCode::kOk, {}, 0, hint_}));
    worker.flush();
  });
  ASSERT_TRUE(other.seen().wait_for([](const Seen& seen) { return !seen.responses.empty(); }));
  const Seen seen = other.seen().get();
  EXPECT_EQ(seen.responses[0].response.tags, reads_tags() ? hint_ : SharedBytes());
  ASSERT_EQ(seen.requests.size(), reads_tags() ? 1U : 0U);
  for (const Seen::Asked& asked : seen.requests) EXPECT_EQ(asked.request.tags, scan_.tags);
}

TEST_P(PeerTagsTest, ResponseOnAConnectionForCalls_HasNoBlockForVersion050) {
  node_.receiver().answer = [this](const Process& from, const wire::Request& request) {
    node_.transport->worker(0).send(from, {request.id, StatusCode::kOk, {}, 0, hint_});
  };
  RawConnection connection(*env_, node_.address());
  greet(connection, hello_from(2, node_, wire::ConnectionKind::kCall));
  ask(connection);
  wire::BatchReader reader(SharedBytes::copy_of(connection.read_frame(wire::FrameKind::kBatch)));
  ASSERT_EQ(reader.next(), wire::BatchReader::Item::kResponse);
  EXPECT_EQ(reader.response().tags, reads_tags() ? hint_ : SharedBytes());
}

INSTANTIATE_TEST_SUITE_P(Versions, PeerTagsTest, ::testing::Values(6U, 7U));

}  // namespace
}  // namespace multiraft::transport
