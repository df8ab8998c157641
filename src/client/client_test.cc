// The blocking client inside a program, against a server on the loopback interface.

#include "multiraft/client.h"

#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <filesystem>
#include <functional>
#include <stdexcept>

#include "client/testing/scripted_server.h"
#include "env/posix/posix_env.h"

// ThreadSanitizer does not support new threads in the child of a process that has threads.
#ifdef __has_feature
#if __has_feature(thread_sanitizer)
#define MR_HAS_THREAD_SANITIZER
#endif
#endif

namespace multiraft::client::testing {
namespace {

class ForkTest : public ::testing::Test {
 protected:
  ForkTest() {
    Options options;
    options.endpoints = {"127.0.0.1:" + std::to_string(server_.port())};
    options.timeout_ms = 120'000;
    client_ = std::move(*Client::create(options));
  }

  /// What the server has seen of a write: the number of its connection.
  std::string connection_of_a_write() {
    Request request;
    request.method = "PUT";
    request.target = "/k";
    const Result<Response> response = client_->call(request);
    return response ? std::string(response->field("Connection-Number")) : "none";
  }

  static bool holds_in_a_child(const std::function<bool()>& check) {
    const pid_t child = ::fork();
    if (child == 0) {
      ::alarm(120);  // Turns a hang into a failure.
      ::_exit(check() ? 0 : 1);
    }
    int status = -1;
    return ::waitpid(child, &status, 0) == child && status == 0;
  }

  ScriptedServer server_{env::make_posix_environment(),
                         {"127.0.0.1", 0},
                         {answer(200, "", "Connection-Number: $CONNECTION\r\n")}};
  std::unique_ptr<Client> client_;
};

TEST_F(ForkTest, ChildThatDestroysTheClient_LeavesItsParentsConnectionAlone) {
  ASSERT_EQ(connection_of_a_write(), "1");
  EXPECT_TRUE(holds_in_a_child([this] {
    client_.reset();
    return true;
  }));
  EXPECT_EQ(connection_of_a_write(), "1");
}

#ifndef MR_HAS_THREAD_SANITIZER
TEST_F(ForkTest, ChildThatUsesTheClient_OpensItsOwnConnection) {
  ASSERT_EQ(connection_of_a_write(), "1");
  EXPECT_TRUE(holds_in_a_child([this] {
    const bool is_own = connection_of_a_write() == "2" && connection_of_a_write() == "2";
    client_.reset();
    return is_own;
  }));
  EXPECT_EQ(connection_of_a_write(), "1");
}
#endif

TEST(BlockingClientTest, ExceptionsOfTheCallersFunctions_ReachTheCaller) {
  ScriptedServer server{env::make_posix_environment(), {"127.0.0.1", 0}, {answer(200, "body")}};
  const auto client = Client::create(
      {.endpoints = {"127.0.0.1:" + std::to_string(server.port())}, .timeout_ms = 120'000});
  Request request;
  request.method = "GET";
  request.target = "/k";
  const auto throws = [](std::string_view) -> bool { throw std::out_of_range("sink"); };
  EXPECT_THROW((void)(*client)->call(request, throws), std::out_of_range);

  Request streamed = request;
  streamed.on_stream = [](const Response&) { throw std::length_error("on_stream"); };
  EXPECT_THROW((void)(*client)->call(streamed, throws), std::length_error);

  const Result<Response> response = (*client)->call(request);
  ASSERT_EQ(response.status(), Status::ok());
  EXPECT_EQ(response->body, "body");
}

TEST(BlockingClientTest, RelativePathsOfCredentials_AreMadeAbsolute) {
  const auto client = Client::create({.endpoints = {"127.0.0.1:1"}, .token_file = "no-such-token"});
  const std::string absolute = std::filesystem::current_path() / "no-such-token";
  EXPECT_TRUE(client.status().message().contains(absolute)) << client.status().message();
}

}  // namespace
}  // namespace multiraft::client::testing
