// A node without a replica relays a client to a distant member, over a simulated network.

#include <gtest/gtest.h>

#include <array>
#include <memory>
#include <string>
#include <vector>

#include "admission/controller.h"
#include "env/sim/sim_environment.h"
#include "env/sim/sim_network.h"
#include "etcd/port/ports.h"
#include "etcd/port/relay.h"

namespace multiraft::etcd {
namespace {

/// One end of a connection, which reads everything that arrives.
struct RelayedEnd {
  void open(std::unique_ptr<env::Stream> opened) {
    stream = std::move(opened);
    read();
  }
  void read() {
    stream->read_some(buffer, [this](const Result<size_t>& size) {
      is_closed = !size || *size == 0;
      if (is_closed) return;
      received.append(buffer.data(), *size);
      read();
    });
  }
  /// `bytes` must outlive the write.
  void send(std::string_view bytes) const {
    stream->write({&bytes, 1}, [](const Status&) {});
  }

  std::array<char, 256> buffer{};
  std::unique_ptr<env::Stream> stream;
  std::string received;
  bool is_closed = false;
};

class RelayTest : public ::testing::Test {
 protected:
  static constexpr GroupId kStore{7};
  static constexpr uint16_t kPort = 2379;
  static constexpr std::string_view kRequest = "GET /version HTTP/1.1\r\n\r\n";

  RelayTest() {
    PortOptions options;
    options.admission = [this]() -> admission::Controller& { return admission_; };
    options.executor_of = [this](GroupId) -> env::Executor& { return *worker_; };
    options.relay_hosts = [this](GroupId) { return hosts_; };
    options.time_limit_ns = [this](int64_t nearby_ns, int round_trips) {
      return nearby_ns + round_trips * round_trip_ns_;
    };
    ports_ = Ports::create(node_, std::move(options));
    ports_->set_stores({{kStore, kPort, "", 0}});
    listener_ = std::move(*far_.network().listen(
        *far_worker_, {"", kPort}, [this](auto stream) { member_.open(std::move(stream)); }));
    scheduler_.advance(5 * env::kSecond);
  }

  /// Returns false if the request does not reach the member.
  bool relay_request(int64_t round_trip_ns) {
    round_trip_ns_ = round_trip_ns;
    network_.set_delay("node", "member", {round_trip_ns / 2, round_trip_ns / 2});
    network_.set_delay("member", "node", {round_trip_ns / 2, round_trip_ns / 2});
    node_.network().connect(*worker_, {"node", kPort}, env::kSecond, [this](auto stream) {
      client_.open(std::move(*stream));
      client_.send(kRequest);
    });
    const std::string relayed = relay_mark(kStore).append(kRequest);
    return until([&] { return member_.received == relayed; });
  }
  bool until(const std::function<bool()>& done) {
    return scheduler_.run_until(done, 20 * env::kSecond);
  }

  env::SimScheduler scheduler_{1};
  env::SimNetwork network_{scheduler_, 1};
  env::SimEnvironment node_{scheduler_, std::make_unique<env::SimFileSystem>(), 1,
                            network_.attach("node")};
  env::SimEnvironment far_{scheduler_, std::make_unique<env::SimFileSystem>(), 2,
                           network_.attach("member")};
  const std::unique_ptr<env::Executor> worker_ = node_.start_executor("worker");
  const std::unique_ptr<env::Executor> far_worker_ = far_.start_executor("worker");
  env::BlockingPool pool_{node_, "pool", 2};
  admission::Controller admission_{pool_, node_.clock(), {worker_.get()}};
  std::vector<std::string> hosts_{"member"};
  int64_t round_trip_ns_ = 0;
  std::unique_ptr<Ports> ports_;
  std::unique_ptr<env::Listener> listener_;
  RelayedEnd client_;
  RelayedEnd member_;
};

// Without TLS a connection needs one round trip, which here is as long as three of 800 ms.
TEST_F(RelayTest, MemberThatTakesLongerToConnectThanANearbyOneMay_IsReached) {
  EXPECT_TRUE(relay_request(2'400 * env::kMillisecond));
}

TEST_F(RelayTest, DistantMemberThatLeaves_FinishesItsCall_AndIsThenLeft) {
  constexpr int64_t kRoundTripNs = 800 * env::kMillisecond;
  ASSERT_TRUE(relay_request(kRoundTripNs));
  hosts_.clear();
  scheduler_.advance(3 * kRoundTripNs);
  member_.send("response");
  EXPECT_TRUE(until([&] { return client_.is_closed; }));
  EXPECT_EQ(client_.received, "response");
}

}  // namespace
}  // namespace multiraft::etcd
