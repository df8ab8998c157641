// Real sockets and threads, with files in memory and a calendar that the test sets.

#include "security/node_security.h"

#include <gtest/gtest.h>

#include <atomic>
#include <functional>
#include <future>
#include <string>
#include <thread>
#include <vector>

#include "base/prng.h"
#include "env/memory/memory_environment.h"
#include "env/peer.h"
#include "env/posix/posix_env.h"
#include "security/authority.h"
#include "security/certificates.h"
#include "security/client_network.h"
#include "security/rotation.h"

namespace multiraft::security {
namespace {

class CalendarEnvironment final : public env::Environment, public env::Clock {
 public:
  env::MonotonicTime now() const override { return real_->clock().now(); }
  int64_t wall_ns() const override {
    return real_->clock().wall_ns() + days_later.load() * kDaySeconds * env::kSecond;
  }
  env::Clock& clock() override { return *this; }
  env::FileSystem& file_system() override { return real_->file_system(); }
  env::Network& network() override { return real_->network(); }
  env::EventLog& event_log() override { return real_->event_log(); }
  uint64_t random_u64() override { return real_->random_u64(); }
  std::unique_ptr<env::Executor> start_executor(const std::string& name) override {
    auto executor = real_->start_executor(name);
    if (name == "security-files") files_thread = executor.get();
    return executor;
  }
  std::unique_ptr<env::Executor> start_blocking_executor(const std::string& name) override {
    return real_->start_blocking_executor(name);
  }
  std::unique_ptr<env::SharedThreads> start_shared_threads(
      const std::vector<std::string>& names) override {
    return real_->start_shared_threads(names);
  }
  Result<std::unique_ptr<env::DirectWriter>> make_direct_writer(env::Executor& owner,
                                                                const std::string& path) override {
    return real_->make_direct_writer(owner, path);
  }

  std::atomic<int64_t> days_later{0};
  env::Executor* files_thread = nullptr;

 private:
  const std::unique_ptr<env::Environment> real_ =
      env::with_files_in_memory(env::make_posix_environment());
};

class NodeSecurityTest : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(create_directory(env_, "/security"));
    NodeSecurityOptions options;
    options.directory = "/security";
    security_ = NodeSecurity::create(env_, options);
    ASSERT_TRUE(security_->start());
    api_ = security_->environment(Port::kApi);
    auto listener = api_->network().listen(*thread_, {"127.0.0.1", 0}, [this](auto stream) {
      server_ = std::move(stream);
      accepted_.set_value();
    });
    ASSERT_TRUE(listener);
    listener_ = std::move(*listener);
  }
  void TearDown() override {
    thread_->run_and_wait([this] {
      listener_.reset();
      client_.reset();
      server_.reset();
    });
  }

  /// Sets client_ and server_.
  Status connect(env::Network& network) {
    accepted_ = {};
    std::future<void> accepted = accepted_.get_future();
    std::promise<Status> connected;
    thread_->run_and_wait([&] {
      network.connect(*thread_, {"127.0.0.1", listener_->port()}, 60 * env::kSecond,
                      [&](Result<std::unique_ptr<env::Stream>> stream) {
                        if (stream) client_ = std::move(*stream);
                        connected.set_value(stream.status());
                      });
    });
    Status status = connected.get_future().get();
    if (status) accepted.get();
    thread_->run_and_wait([] {});
    return status;
  }

  void reload() {
    security_->reload();
    env_.files_thread->run_and_wait([] {});
  }

  /// Reads until the end of the stream, into buffers of random sizes.
  void read_rest(Prng& random, std::string& received, std::promise<void>& ended) {
    buffer_.resize(1 + random.next() % (random.next() % 2 == 0 ? 100 : 100'000));
    server_->read_some(buffer_, [&](const Result<size_t>& n) {
      EXPECT_TRUE(n) << n.status().message();
      if (!n || *n == 0) return ended.set_value();
      received.append(buffer_.data(), *n);
      read_rest(random, received, ended);
    });
  }

  CalendarEnvironment env_;
  std::unique_ptr<NodeSecurity> security_;
  std::unique_ptr<env::Environment> api_;
  std::promise<void> accepted_;
  std::unique_ptr<env::Listener> listener_;
  std::unique_ptr<env::Stream> client_;
  std::unique_ptr<env::Stream> server_;
  std::vector<char> buffer_;
  const std::unique_ptr<env::Executor> thread_ = env_.start_executor("test");
};

TEST_F(NodeSecurityTest, Peer_IsANodeAUserOrNobody) {
  ASSERT_TRUE(connect(api_->network()));
  EXPECT_TRUE(env::peer_of(*server_).is_node);
  EXPECT_EQ(env::peer_of(*server_).user, "");

  ASSERT_TRUE(issue_client_certificate(env_, "/security", {"ada", "/users", 1}));
  const auto ada =
      make_client_network(env_, {"/security/ca.crt", "/users/ada.crt", "/users/ada.key"});
  ASSERT_TRUE(connect(**ada));
  EXPECT_FALSE(env::peer_of(*server_).is_node);
  EXPECT_EQ(env::peer_of(*server_).user, "ada");

  ASSERT_TRUE(connect(**make_client_network(env_, {"/security/ca.crt", "", ""})));
  EXPECT_TRUE(env::peer_of(*server_).is_tls);
  EXPECT_FALSE(env::peer_of(*server_).is_node);
  EXPECT_EQ(env::peer_of(*server_).user, "");
}

TEST_F(NodeSecurityTest, PartsOfAnySize_ArriveInOrder_BeforeTheEnd) {
  Prng random(1);
  std::string sent(3'000'000, '\0');
  for (char& c : sent) c = static_cast<char>(random.next());
  std::vector<std::string_view> parts;
  for (std::string_view rest = sent; !rest.empty(); rest.remove_prefix(parts.back().size())) {
    parts.push_back(rest.substr(0, random.next() % (random.next() % 4 == 0 ? 70'000 : 10)));
  }
  ASSERT_TRUE(connect(api_->network()));
  std::string received;
  std::promise<void> ended;
  thread_->run_and_wait([&] {
    client_->write(parts, [](const Status& status) { EXPECT_TRUE(status); });
    client_->shutdown_write();
    read_rest(random, received, ended);
  });
  ended.get_future().get();
  EXPECT_TRUE(received == sent);
}

TEST_F(NodeSecurityTest, PrioritizedStreams_NeedNoRoundOfTheLoopForEachPiece) {
  const std::string sent(8'000'000, 'v');  // About 160 pieces.
  const std::string_view part = sent;
  ASSERT_TRUE(connect(api_->network()));
  std::string buffer(10'000, 0);  // It ends within a record, as a frame does.
  std::string received;
  std::function<void()> read_next = [&] {
    server_->read_some(buffer, [&](const Result<size_t>& n) {
      ASSERT_TRUE(n);
      if (received.append(buffer, 0, *n).size() < sent.size()) read_next();
    });
  };
  constexpr size_t kRoundsMax = 60;
  std::promise<size_t> rounds;
  std::function<void(size_t)> long_task = [&](size_t round) {
    if (received.size() == sent.size() || round == kRoundsMax) return rounds.set_value(round);
    std::this_thread::sleep_for(std::chrono::milliseconds(50));
    thread_->post([&, round] { long_task(round + 1); });
  };
  thread_->run_and_wait([&] {
    client_->prioritize();
    server_->prioritize();
    client_->write({&part, 1}, [](const Status&) {});
    read_next();
    long_task(0);
  });
  EXPECT_LT(rounds.get_future().get(), kRoundsMax);
  thread_->run_and_wait([&] {
    client_->close();
    server_->close();
  });
  EXPECT_TRUE(received == sent);
}

TEST_F(NodeSecurityTest, OwnCertificate_IsRenewedForYears_UntilTheAuthorityEnds) {
  for (const int64_t day : {31, 62, 100, 3'000, 10}) {
    const uint64_t before = security_->generation();
    env_.days_later = day;
    reload();
    EXPECT_EQ(security_->generation(), before + 1) << day;
    EXPECT_TRUE(connect(api_->network())) << day;
    EXPECT_TRUE(security_->problems().empty()) << day;
  }
  env_.days_later = 3'640;
  reload();
  ASSERT_FALSE(security_->problems().empty());
  EXPECT_NE(security_->problems().front().find("security rotate"), std::string::npos);
  env_.days_later = 3'700;
  reload();
  EXPECT_NE(connect(api_->network()).message().find("expired"), std::string::npos);
}

TEST_F(NodeSecurityTest, Rotation_AcceptsBothTokensUntilItsLastStep) {
  const std::string old_token = security_->admin_token();
  EXPECT_FALSE(security_->is_admin_token(""));
  EXPECT_FALSE(security_->is_admin_token(old_token.substr(1)));
  for (int step = 1; step <= 3; ++step) {
    ASSERT_TRUE(take_rotation_step(env_, "/security"));
    reload();
    EXPECT_EQ(security_->admin_token() == old_token, step == 1);
    EXPECT_TRUE(security_->is_admin_token(security_->admin_token()));
    EXPECT_EQ(security_->is_admin_token(old_token), step < 3);
    EXPECT_EQ(security_->gossip_keys().size(), step < 3 ? 2U : 1U);
  }
}

}  // namespace
}  // namespace multiraft::security
