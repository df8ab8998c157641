// The readers of snapshots, watches and feeds, against a cluster that follows a script.

#include "backup/feed_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "backup/snapshot_holder.h"
#include "base/mutex.h"
#include "env/posix/posix_env.h"

namespace multiraft::backup {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

struct ScriptedReply {
  int status = 200;  ///< 0: the connection breaks after the body.
  std::string body{};
};

ScriptedReply problem(int status, const std::string& code) {
  return {status, R"({"code":")" + code + "\"}"};
}
std::string put_event(const std::string& key) {
  return "event: put\ndata: {\"key\":\"" + key + "\",\"value\":\"v\"}\n\n";
}
std::string position_event(const std::string& name, const std::string& id) {
  return "id: " + id + "\nevent: " + name + "\ndata: {\"time\":\"t\"}\n\n";
}

/// Also the consumer, so that one log shows the order of requests and deliveries.
class ScriptedCluster final : public FeedConsumer {
 public:
  class Link final : public client::Client {
   public:
    explicit Link(ScriptedCluster& cluster) : cluster_(cluster) {}
    Result<client::Response> call(client::Request request, client::BodySink sink) override {
      ScriptedReply reply = cluster_.reply_to(request);
      const bool is_stream = sink && reply.status <= 200;
      if (is_stream) sink(std::exchange(reply.body, {}));
      if (reply.status == 0) return Status(StatusCode::kUnknownOutcome, "broken");
      const char* type = is_stream ? "text/event-stream" : "application/problem+json";
      return client::Response{reply.status, {{"Content-Type", type}}, reply.body, "node"};
    }

   private:
    ScriptedCluster& cluster_;
  };

  /// `route` is "METHOD PATH". Its last reply is repeated.
  void script(const std::string& route, std::deque<ScriptedReply> replies) {
    const MutexLock lock(mutex_);
    replies_[route] = std::move(replies);
  }
  std::vector<std::string> log() {
    const MutexLock lock(mutex_);
    return log_;
  }
  void await(const std::string& line, long times) {
    const MutexLock lock(mutex_);
    while (std::ranges::count(log_, line) < times) logged_.wait(mutex_);
  }

  Status reset() override { return note("reset"); }
  Status resume(const std::string& position) override { return note("resume " + position); }
  Status take(std::span<const KeyChange> changes) override {
    for (const KeyChange& change : changes) {
      const bool is_span = change.kind == KeyChange::Kind::kDeleteSpan;
      MR_RETURN_IF_ERROR(
          note(is_span ? "span " + change.key + ".." + change.end : "put " + change.key));
    }
    return Status::ok();
  }
  Status checkpoint(const Checkpoint& checkpoint) override {
    return note("checkpoint " + checkpoint.position);
  }
  Result<bool> keep_progress(const std::string& position) override {
    if (keeps_progress) MR_RETURN_IF_ERROR(note("progress " + position));
    return keeps_progress;
  }
  Status note_idle(const Checkpoint& checkpoint) override {
    return note("idle " + checkpoint.time);
  }
  void note_outage(const client_api::Failure& /*failure*/) override { (void)note("outage"); }

  bool keeps_progress = false;
  std::string fails_at;  ///< The consumer returns an error for this line.

 private:
  Status note(const std::string& line) {
    const MutexLock lock(mutex_);
    log_.push_back(line);
    logged_.notify_all();
    return line == fails_at ? Status(StatusCode::kIoError, "the disk is full") : Status::ok();
  }
  ScriptedReply reply_to(const client::Request& request) {
    const std::string route =
        request.method + " " + request.target.substr(0, request.target.find('?'));
    if (route == "GET /livez") return {};
    const std::string position = request.fields.empty() ? "" : " " + request.fields[0].value;
    (void)note(route + (route.find("/feeds/") != std::string::npos && !request.body.empty()
                            ? " " + request.body
                            : position));
    const MutexLock lock(mutex_);
    std::deque<ScriptedReply>& replies = replies_.at(route);
    ScriptedReply reply = replies.front();
    if (replies.size() > 1) replies.pop_front();
    return reply;
  }

  Mutex mutex_;
  Condition logged_;
  std::map<std::string, std::deque<ScriptedReply>> replies_ MR_GUARDED_BY(mutex_);
  std::vector<std::string> log_ MR_GUARDED_BY(mutex_);
};

class FeedReaderTest : public ::testing::Test {
 protected:
  static constexpr const char* kOpen = "POST /v1/feeds/f/open";
  static constexpr const char* kRead = "POST /v1/feeds/f/read";
  static constexpr const char* kAck = "POST /v1/feeds/f/ack";
  static constexpr const char* kRenewal = "PATCH /v1/snapshots/s";
  static constexpr const char* kRelease = "DELETE /v1/snapshots/s";

  FeedReaderTest() {
    cluster_.script("GET /v1/feeds/f", {{200, R"({"state":"active","compact":true})"}});
    cluster_.script(kOpen, {{200, R"({"session":"7"})"}});
    cluster_.script(kRead, {kGone});
    cluster_.script(kAck, {{204}});
    cluster_.script("POST /v1/snapshots", {{201, R"({"id":"s","position":"p0","time":"t"})"}});
    cluster_.script(kRenewal, {{204}});
    cluster_.script(kRelease, {{204}});
  }

  SnapshotHolder make_holder(int64_t renewal_ns = 3'600 * env::kSecond) {
    return {std::make_unique<ScriptedCluster::Link>(cluster_), *env_, {.renewal_ns = renewal_ns}};
  }
  FeedReader make_reader(FeedOptions options = {.name = "f"}) {
    return {link_, link_, *env_, std::move(options), cluster_};
  }
  client_api::Failure watch(const std::string& position) {
    return read_changes(link_, *env_, {.position = position}, cluster_);
  }
  std::vector<std::string> bodies_of(const std::string& route) {
    std::vector<std::string> bodies;
    for (const std::string& line : cluster_.log()) {
      if (line.starts_with(route + " ")) bodies.push_back(line.substr(route.size() + 1));
    }
    return bodies;
  }
  static std::string ack_of(const std::string& position) {
    return std::string(kAck) + R"( {"position":")" + position + R"(","session":"7"})";
  }

  const ScriptedReply kGone = problem(410, "compacted");
  const std::unique_ptr<env::Environment> env_ = env::make_posix_environment();
  ScriptedCluster cluster_;
  ScriptedCluster::Link link_{cluster_};
};

TEST_F(FeedReaderTest, BrokenStream_RepeatsNoChange) {
  cluster_.script("GET /v1/watch",
                  {{0, put_event("a") + position_event("progress", "p2") + put_event("b")},
                   problem(503, "unavailable"),
                   {200, put_event("b") + position_event("checkpoint", "p3")},
                   kGone});
  (void)watch("p1");
  EXPECT_THAT(cluster_.log(),
              ElementsAre("GET /v1/watch p1", "put a", "outage", "GET /v1/watch p2",
                          "GET /v1/watch p2", "put b", "checkpoint p3", "GET /v1/watch p3"));
}

TEST_F(FeedReaderTest, CheckpointThatWasNotStored_IsNotAcknowledged) {
  cluster_.script(kRead, {{200, position_event("checkpoint", "p2") + put_event("a") +
                                    position_event("progress", "p3")}});
  cluster_.fails_at = "checkpoint p2";
  EXPECT_EQ(make_reader().run("p1").status().code(), StatusCode::kIoError);
  EXPECT_EQ(cluster_.log().back(), "checkpoint p2");
}

TEST_F(FeedReaderTest, AcknowledgementThatFails_IsRetriedWhileNothingChanges) {
  const std::string idle = position_event("progress", "p3");
  cluster_.script(kRead, {{200, position_event("checkpoint", "p2") + idle + idle}, kGone});
  cluster_.script(kAck, {problem(503, "unavailable"), {204}});
  (void)make_reader().run("p1");
  EXPECT_EQ(std::ranges::count(cluster_.log(), ack_of("p2")), 2);
}

TEST_F(FeedReaderTest, RefusedAcknowledgement_EndsTheReader) {
  cluster_.script(kRead, {{200, position_event("checkpoint", "p2")}});
  cluster_.script(kAck, {problem(404, "no_such_feed")});
  EXPECT_EQ(make_reader().run("p1")->status, 404);
}

TEST_F(FeedReaderTest, ReaderThatStoresNothing_AcknowledgesNothing) {
  cluster_.script(kRead, {{200, position_event("checkpoint", "p2")}, kGone});
  (void)make_reader({.name = "f", .acknowledges = false}).run("");
  EXPECT_THAT(cluster_.log(), Contains("checkpoint p2"));
  EXPECT_THAT(cluster_.log(), Not(Contains(HasSubstr("/ack"))));
}

TEST_F(FeedReaderTest, LongPosition_IsSentInABody) {
  cluster_.script("POST /v1/watch", {kGone});
  (void)watch(std::string(20'000, 'p'));
  EXPECT_EQ(cluster_.log().back(), "POST /v1/watch");
}

TEST_F(FeedReaderTest, FirstCopy_ContinuesAtItsProgress_WhichIsAcknowledged) {
  const std::string span = "event: delete_span\ndata: {\"start\":\"c\",\"end\":\"\"}\n\n";
  cluster_.keeps_progress = true;
  cluster_.script(kRead,
                  {{0, put_event("a") + position_event("progress", "p1") + span},
                   {200, span + position_event("checkpoint", "p2") + position_event("idle", "p2")},
                   problem(409, "feed_taken_over")});
  EXPECT_TRUE(client_api::has_code(make_reader().run(""), "feed_taken_over"));
  EXPECT_THAT(
      cluster_.log(),
      ElementsAre("GET /v1/feeds/f", StartsWith(R"(POST /v1/feeds/f/open {"instance":)"), "reset",
                  R"(POST /v1/feeds/f/read {"checkpoint":"5000ms","session":"7"})", "put a",
                  "progress p1", R"(POST /v1/feeds/f/ack {"position":"p1","session":"7"})",
                  "outage", HasSubstr(R"("position":"p1")"), "span c..", "checkpoint p2",
                  R"(POST /v1/feeds/f/ack {"position":"p2","session":"7"})", "idle t",
                  HasSubstr(R"("position":"p2")")));
}

TEST_F(FeedReaderTest, ProgressThatIsNotKept_IsNotAcknowledged) {
  cluster_.script(kRead, {{200, put_event("a") + position_event("progress", "p2")}, kGone});
  (void)make_reader().run("p1");
  EXPECT_THAT(bodies_of(kAck), ElementsAre());
}

TEST_F(FeedReaderTest, SpanWithoutABoundary_DeletesNothing) {
  for (const char* data : {R"({"start":"a"})", R"({"start":"a","end_base64":"!"})", "cut off"}) {
    cluster_.script(kRead, {{200, "event: delete_span\ndata: " + std::string(data) + "\n\n" +
                                      position_event("checkpoint", "p2")}});
    EXPECT_EQ(make_reader().run("p1").status().code(), StatusCode::kInternal) << data;
  }
  EXPECT_THAT(cluster_.log(), Not(Contains(HasSubstr("span"))));
}

TEST_F(FeedReaderTest, Session_IsOpenedAgainOnlyToBeginAgain) {
  FeedReader reader = make_reader();
  for (const char* position : {"p1", "p2", ""}) (void)reader.run(position);
  EXPECT_THAT(bodies_of(kOpen), ElementsAre(StartsWith(R"({"position":"p1","instance")"),
                                            StartsWith(R"({"take_over":true,)")));
}

TEST_F(FeedReaderTest, FormerPosition_IdentifiesTheConsumer_ButTakesNothingOver) {
  cluster_.script(kOpen, {kGone, problem(409, "feed_in_use")});
  EXPECT_TRUE(client_api::has_code(make_reader({.name = "f", .former_position = "p1"}).run(""),
                                   "feed_in_use"));
  EXPECT_THAT(bodies_of(kOpen), ElementsAre(StartsWith(R"({"position":"p1","instance")"),
                                            StartsWith(R"({"instance")")));
  EXPECT_THAT(cluster_.log(), Not(Contains("reset")));
}

TEST_F(FeedReaderTest, Looking_DoesNotRestartALostFeed_OrResetTheConsumer) {
  cluster_.script("GET /v1/feeds/f",
                  {{200, R"({"state":"lost","compact":false,"has_consumer":false})"}});
  (void)make_reader({.name = "f", .acknowledges = false, .is_exclusive = false}).run("");
  EXPECT_THAT(cluster_.log(),
              ElementsAre("GET /v1/feeds/f", R"(POST /v1/feeds/f/read {"checkpoint":"5000ms"})"));
}

TEST_F(FeedReaderTest, OrdinaryFeed_IsMadeCompact_AndKeepsItsUser) {
  cluster_.script("GET /v1/feeds/f", {{200, R"({"state":"active","compact":false,"user":"u"})"}});
  cluster_.script("PUT /v1/feeds/f", {problem(503, "unavailable"), {200, R"({"state":"active"})"}});
  (void)make_reader({.name = "f", .makes_compact = true}).run("p1");
  const std::string definition = R"({"compact":true,"user":"u"})";
  EXPECT_THAT(bodies_of("PUT /v1/feeds/f"), ElementsAre(definition, definition));
  EXPECT_THAT(bodies_of(kRead), ElementsAre(HasSubstr(R"("position":"p1")")));
}

TEST_F(FeedReaderTest, Holder_RenewsThroughFailures_AndReleasesOnce) {
  cluster_.script(kRenewal, {{204}, problem(403, "forbidden"), {204}});
  SnapshotHolder snapshots = make_holder(env::kMillisecond);
  Snapshot snapshot;
  ASSERT_FALSE(snapshots.take({}, snapshot));
  cluster_.await(kRenewal, 4);
  snapshots.close();
  EXPECT_EQ(snapshots.take({}, snapshot)->status().code(), StatusCode::kCancelled);
  snapshots.release();
  EXPECT_EQ(cluster_.log().back(), kRelease);
  EXPECT_EQ(std::ranges::count(cluster_.log(), kRelease), 1);
}

TEST_F(FeedReaderTest, Holder_RetriesAnOutage_ButNotARefusal) {
  SnapshotHolder snapshots = make_holder();
  Snapshot snapshot;
  cluster_.script("POST /v1/snapshots",
                  {{0}, problem(429, "overloaded"), problem(403, "forbidden"), {201}});
  EXPECT_TRUE(client_api::has_code(*snapshots.take({}, snapshot), "forbidden"));
}

}  // namespace
}  // namespace multiraft::backup
