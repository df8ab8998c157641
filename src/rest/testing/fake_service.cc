// This file is long because it implements every method of service::Service.

#include "rest/testing/fake_service.h"

#include <algorithm>
#include <cctype>
#include <future>

#include "base/assert.h"
#include "base/span.h"
#include "base/worker_budgets.h"
#include "env/posix/posix_env.h"
#include "kv/command.h"

namespace multiraft::rest {
namespace {

constexpr int64_t kLong = 600 * env::kSecond;

/// Runs `body` on the executor and waits for the end.
template <class Body>
void on_executor(env::Executor& executor, Body body) {
  std::promise<void> done;
  executor.post([&] {
    body();
    done.set_value();
  });
  done.get_future().wait();
}

template <class T>
using AnswerOr = std::variant<T, service::Error>;

const char* name_of(service::Consistency consistency) {
  switch (consistency) {
    case service::Consistency::kLinearizable:
      return "linearizable";
    case service::Consistency::kLease:
      return "lease";
    case service::Consistency::kLocal:
      return "local";
  }
  return "?";
}

std::string describe(const service::ReadOptions& options) {
  std::string text = name_of(options.consistency);
  if (options.staleness_ns_max) {
    text += " staleness " + std::to_string(*options.staleness_ns_max / env::kMillisecond) + "ms";
  }
  if (options.min_index) text += " from " + to_string(options.min_index);
  return text;
}

const char* name_of(kv::CommandKind kind) {
  switch (kind) {
    case kv::CommandKind::kPut:
      return "put";
    case kv::CommandKind::kDelete:
      return "delete";
    case kv::CommandKind::kDeleteRange:
      return "delete range";
    case kv::CommandKind::kTransaction:
      return "transaction";
    default:
      return "?";
  }
}

/// Appends the time, as a leader does.
SharedBytes as_entry(const SharedBytes& command) {
  if (!kv::takes_time(command)) return command;
  const kv::WallTime stamped = kv::stamp_of(command).value_or(kv::Stamp()).first_attempt;
  return kv::with_time(command, std::max(stamped, kv::WallTime(1'700'000'000'000)));
}

service::MemberInfo member(uint64_t id, bool voter, bool leader) {
  service::MemberInfo info;
  info.id = NodeId(id);
  info.replica = (id << 32) | 1;
  info.raft_address = ":808" + std::to_string(id);
  info.api_address = ":909" + std::to_string(id);
  info.voter = voter;
  info.leader = leader;
  if (id == 1) {
    info.match = 9;
    info.active = true;
    info.progress = "replicate";
  }
  return info;
}

service::GroupInfo describe(uint64_t id) {
  service::GroupInfo group;
  group.id = GroupId(id);
  group.hosted = true;
  group.role = "leader";
  group.leader = NodeId(7);
  group.term = Term(3);
  group.commit = group.applied = group.last = LogIndex(9);
  group.first = LogIndex(1);
  group.members = {member(1, true, false), member(2, false, false), member(7, true, true)};
  return group;
}

}  // namespace

std::string Answer::header(const std::string& name) const {
  if (headers.count(name) > 1) return "(several)";
  const auto it = headers.find(name);
  return it == headers.end() ? "(absent)" : it->second;
}

TestClient::TestClient(env::Environment& env, env::Executor& executor, uint16_t port)
    : executor_(executor), buffer_(256 * 1024) {
  std::promise<Result<std::unique_ptr<env::Stream>>> connected;
  executor_.post([&] {
    env.network().connect(executor_, {"127.0.0.1", port}, kLong,
                          [&](auto stream) { connected.set_value(std::move(stream)); });
  });
  auto stream = connected.get_future().get();
  MR_ASSERT(stream.is_ok());
  stream_ = std::move(*stream);
}

TestClient::~TestClient() {
  on_executor(executor_, [this] { stream_.reset(); });
}

bool TestClient::send(std::string_view bytes) {
  std::promise<Status> written;
  executor_.post([&] {
    stream_->write({&bytes, 1}, [&](Status status) { written.set_value(std::move(status)); });
  });
  return written.get_future().get().is_ok();
}

void TestClient::end() {
  on_executor(executor_, [this] { stream_->shutdown_write(); });
}

bool TestClient::read_more() {
  std::promise<Result<size_t>> read;
  executor_.post([&] {
    stream_->read_some(buffer_, [&](Result<size_t> n) { read.set_value(std::move(n)); });
  });
  const Result<size_t> n = read.get_future().get();
  if (!n || *n == 0) return false;
  received_.append(buffer_.data(), *n);
  return true;
}

Answer TestClient::receive(bool to_head) {
  size_t end = 0;
  while ((end = received_.find("\r\n\r\n")) == std::string::npos) {
    if (!read_more()) return {};
  }
  Answer answer;
  answer.status = std::stoi(received_.substr(9, 3));
  size_t line = received_.find("\r\n") + 2;
  while (line < end + 2) {
    const size_t next = received_.find("\r\n", line);
    const size_t colon = received_.find(": ", line);
    std::string name = received_.substr(line, colon - line);
    std::transform(name.begin(), name.end(), name.begin(),
                   [](unsigned char c) { return static_cast<char>(std::tolower(c)); });
    answer.headers.emplace(std::move(name), received_.substr(colon + 2, next - colon - 2));
    line = next + 2;
  }
  received_.erase(0, end + 4);
  const auto length = answer.headers.find("content-length");
  if (to_head || length == answer.headers.end()) return answer;
  const size_t bytes = std::stoul(length->second);
  while (received_.size() < bytes) {
    if (!read_more()) return {};
  }
  answer.body = received_.substr(0, bytes);
  received_.erase(0, bytes);
  return answer;
}

std::string TestClient::receive_all() {
  while (read_more()) {
  }
  return std::exchange(received_, {});
}

std::string TestClient::receive_until(std::string_view text) {
  size_t at = 0;
  while ((at = received_.find(text)) == std::string::npos) {
    if (!read_more()) return std::exchange(received_, {});
  }
  std::string before = received_.substr(0, at + text.size());
  received_.erase(0, before.size());
  return before;
}

Answer TestClient::exchange(std::string_view bytes, bool to_head) {
  send(bytes);
  return receive(to_head);
}

void FakeCluster::add_group(uint64_t group) {
  MutexLock lock(mutex_);
  here_.insert(group);
}

void FakeCluster::add_elsewhere(uint64_t group, std::vector<service::MemberAddress> members) {
  MutexLock lock(mutex_);
  elsewhere_[group] = std::move(members);
}

void FakeCluster::add_range(uint64_t range, const std::string& start, const std::string& end) {
  MutexLock lock(mutex_);
  here_.insert(range);
  (void)apply(GroupId(range), kv::encode_claim(start, end));
}

void FakeCluster::set_ranges(std::vector<service::KeyRange> ranges) {
  MutexLock lock(mutex_);
  ranges_ = std::move(ranges);
}

void FakeCluster::set_ranges_after_refusal(std::vector<service::KeyRange> ranges) {
  MutexLock lock(mutex_);
  next_ranges_ = std::move(ranges);
}

std::vector<service::KeyRange> FakeCluster::ranges() {
  MutexLock lock(mutex_);
  return ranges_;
}

service::Error FakeCluster::refuse_keys() {
  if (next_ranges_) ranges_ = *std::exchange(next_ranges_, std::nullopt);
  return service::range_moved();
}

void FakeCluster::fail_with(std::optional<service::Error> error) {
  MutexLock lock(mutex_);
  error_ = std::move(error);
}

std::optional<service::Error> FakeCluster::error() {
  MutexLock lock(mutex_);
  return error_;
}

void FakeCluster::set_change_answer(service::ChangeAnswer answer) {
  MutexLock lock(mutex_);
  change_answer_ = std::move(answer);
}

service::ChangeAnswer FakeCluster::change_answer() {
  MutexLock lock(mutex_);
  return change_answer_;
}

void FakeCluster::add_operation(service::OperationRecord operation) {
  MutexLock lock(mutex_);
  operations_.push_back(std::make_shared<const service::OperationRecord>(std::move(operation)));
}

std::vector<std::shared_ptr<const service::OperationRecord>> FakeCluster::operations() {
  MutexLock lock(mutex_);
  return operations_;
}

void FakeCluster::set_result_code(uint64_t code) {
  MutexLock lock(mutex_);
  result_code_ = code;
}

void FakeCluster::set_ready(bool ready) {
  MutexLock lock(mutex_);
  ready_ = ready;
}

void FakeCluster::hold() {
  MutexLock lock(mutex_);
  holding_ = true;
}

void FakeCluster::wait_held(size_t count) {
  MutexLock lock(mutex_);
  while (held_.size() < count) changed_.wait(mutex_);
}

void FakeCluster::release(bool backwards, bool keep_holding) {
  std::vector<std::pair<env::Executor*, Task>> released;
  {
    MutexLock lock(mutex_);
    released.swap(held_);
    holding_ = keep_holding;
  }
  if (backwards) std::reverse(released.begin(), released.end());
  for (auto& [executor, answer] : released) executor->post(std::move(answer));
}

kv::KvStateMachine& FakeCluster::state_of(GroupId group) {
  std::unique_ptr<kv::KvStateMachine>& state = states_[group];
  if (!state) state = std::move(*engine_->open_kv(group));
  return *state;
}

/// This counter replaces the logs of all groups.
kv::Outcome FakeCluster::apply(GroupId group, const SharedBytes& command) {
  const LogIndex index(++index_);
  const SharedBytes payload = as_entry(command);
  const Command entry{index, Term(3), payload.view()};
  ApplyResult result;
  MR_ASSERT(state_of(group).apply({&entry, 1}, index, Term(3), {&result, 1}).is_ok());
  MR_ASSERT(engine_->commit(0).is_ok());
  return *kv::decode_outcome(result, index);
}

void FakeCluster::apply(uint64_t group, const SharedBytes& command) {
  MutexLock lock(mutex_);
  (void)apply(GroupId(group), command);
}

std::string FakeCluster::value_of(uint64_t group, const std::string& key) {
  MutexLock lock(mutex_);
  const auto value = state_of(GroupId(group)).get(key);
  return *value ? std::string((*value)->value.view()) : "(absent)";
}

std::vector<std::string> FakeCluster::calls() {
  MutexLock lock(mutex_);
  return calls_;
}

std::vector<uint64_t> FakeCluster::stamps_ms() {
  MutexLock lock(mutex_);
  return stamps_ms_;
}

/// `executor` receives late answers. Null: the answer comes at once, unless calls are held.
void FakeCluster::run(env::Executor* executor, std::string call, Task answer) {
  {
    MutexLock lock(mutex_);
    calls_.push_back(std::move(call));
    if (holding_) {
      held_.emplace_back(executor, std::move(answer));
      changed_.notify_one();
      return;
    }
  }
  if (executor != nullptr) {
    executor->post(std::move(answer));
  } else {
    answer();
  }
}

void FakeCluster::list_groups(std::set<uint64_t> groups) {
  MutexLock lock(mutex_);
  listed_ = std::move(groups);
}

std::optional<service::Error> FakeCluster::error_for(GroupId group) {
  if (error_) return error_;
  if (here_.contains(group.value)) return std::nullopt;
  const auto it = elsewhere_.find(group.value);
  if (it != elsewhere_.end()) return service::Error{StatusCode::kWrongNode, "not here", it->second};
  return service::Error{StatusCode::kNoSuchGroup, "nobody knows it", {}};
}

std::optional<service::KeyRange> FakeService::find(std::string_view key) const {
  for (service::KeyRange& range : cluster_.ranges()) {
    if (range.contains(key)) return std::move(range);
  }
  return std::nullopt;
}

std::optional<service::KeyRange> FakeService::find_below(std::string_view end) const {
  std::optional<service::KeyRange> last;
  for (service::KeyRange& range : cluster_.ranges()) {
    if (Span({}, end).ends_after(range.start)) last = std::move(range);
  }
  return last;
}

std::vector<service::KeyRange> FakeService::list(std::string_view start, size_t limit) const {
  std::vector<service::KeyRange> ranges = cluster_.ranges();
  std::erase_if(ranges, [&](const auto& r) { return r.start < start && !r.contains(start); });
  ranges.resize(std::min(ranges.size(), limit));
  return ranges;
}

std::optional<service::KeyRange> FakeService::get(GroupId id) const {
  for (service::KeyRange& range : cluster_.ranges()) {
    if (range.id == id) return std::move(range);
  }
  return std::nullopt;
}

void FakeService::check_thread() const { MR_ASSERT(worker_.in_executor()); }

template <class T, class Produce>
void FakeService::answer(GroupId group, std::string call, Callback<void(service::Reply<T>)> done,
                         Produce produce) {
  check_thread();
  cluster_.run(executor_, std::move(call),
               [this, group, done = std::move(done), produce = std::move(produce)]() mutable {
                 service::Reply<T> reply;
                 {
                   MutexLock lock(cluster_.mutex_);
                   if (std::optional<service::Error> error = cluster_.error_for(group)) {
                     reply.result = std::move(*error);
                   } else {
                     // In a direct call clang 14 looks for the mutex in the wrong argument.
                     reply.result = std::invoke(produce, cluster_);
                   }
                   reply.position = {Term(3), LogIndex(cluster_.index_), NodeId(7)};
                 }
                 done(std::move(reply));
               });
}

void FakeService::write(const Caller&, GroupId group, SharedBytes command,
                        Callback<void(service::Reply<service::WriteAnswer>)> done) {
  kv::CommandView view;
  const SharedBytes entry = as_entry(command);
  MR_ASSERT(kv::decode_command(entry, view) == kv::ResultCode::kApplied);
  std::string call = std::string(name_of(view.kind)) + " " + to_string(group);
  if (!view.key.empty()) call.append(" ").append(view.key);
  {
    MutexLock lock(cluster_.mutex_);
    cluster_.stamps_ms_.push_back(kv::stamp_of(command).value_or(kv::Stamp()).first_attempt.value);
  }
  answer<service::WriteAnswer>(group, std::move(call), std::move(done),
                               [command, group](FakeCluster& c)
                                   MR_REQUIRES(c.mutex_) -> AnswerOr<service::WriteAnswer> {
                                     service::WriteAnswer written{c.apply(group, command)};
                                     if (written.outcome.code == kv::ResultCode::kNotInRange)
                                       return c.refuse_keys();
                                     if (c.result_code_ != 0)
                                       written.outcome.code = kv::ResultCode(c.result_code_);
                                     return written;
                                   });
}

void FakeService::read(const Caller&, GroupId group, std::string key,
                       const service::ReadOptions& options,
                       Callback<void(service::Reply<service::ReadAnswer>)> done) {
  std::string call = "get " + to_string(group) + " " + key + " " + describe(options);
  answer<service::ReadAnswer>(group, std::move(call), std::move(done),
                              [group, key](FakeCluster& c)
                                  MR_REQUIRES(c.mutex_) -> AnswerOr<service::ReadAnswer> {
                                    service::ReadAnswer read;
                                    const auto found = c.state_of(group).get(key);
                                    if (!found) return c.refuse_keys();
                                    if (const auto& value = *found) {
                                      read.value = value->value;
                                      read.revision = value->revision;
                                      read.expires_at = value->expires_at;
                                      read.expires_in_s = value->expires_at ? 5 : 0;
                                    }
                                    return read;
                                  });
}

void FakeService::scan(const Caller&, GroupId group, service::ScanQuery query,
                       const service::ReadOptions& options,
                       Callback<void(service::Reply<service::ScanAnswer>)> done) {
  std::string call = "scan " + to_string(group) + " " + describe(options);
  answer<service::ScanAnswer>(group, std::move(call), std::move(done),
                              [group, query](FakeCluster& c)
                                  MR_REQUIRES(c.mutex_) -> AnswerOr<service::ScanAnswer> {
                                    kv::ScanRequest request;
                                    request.start = query.start;
                                    request.end = query.end;
                                    request.items_max = query.items_max;
                                    request.reverse = query.reverse;
                                    request.keys_only = query.keys_only;
                                    request.count_only = query.count_only;
                                    auto page = c.state_of(group).scan(request);
                                    if (!page) return c.refuse_keys();
                                    return service::ScanAnswer{std::move(*page), nullptr};
                                  });
}

void FakeService::read_transaction(const Caller&, GroupId group, SharedBytes command,
                                   Callback<void(service::Reply<service::WriteAnswer>)> done) {
  answer<service::WriteAnswer>(
      group, "read transaction " + to_string(group), std::move(done),
      [group, command](FakeCluster& c) MR_REQUIRES(c.mutex_) -> AnswerOr<service::WriteAnswer> {
        kv::CommandView view;
        MR_ASSERT(kv::decode_command(command, view) == kv::ResultCode::kApplied);
        Result<kv::Outcome> outcome = c.state_of(group).reader()->read(view.transaction);
        if (!outcome) return c.refuse_keys();
        return service::WriteAnswer{std::move(*outcome)};
      });
}

std::vector<service::MemberAddress> FakeService::members_of(GroupId group) const {
  MutexLock lock(cluster_.mutex_);
  const std::optional<service::Error> error = cluster_.error_for(group);
  return error ? error->members : std::vector<service::MemberAddress>{{node(), ""}};
}

void FakeService::watch(const Caller&, GroupId group, service::WatchRequest request, Task wake,
                        Callback<void(service::Reply<service::WatchAnswer>)> done) {
  check_thread();
  service::Reply<service::WatchAnswer> reply;
  {
    MutexLock lock(cluster_.mutex_);
    if (std::optional<service::Error> error = cluster_.error_for(group)) {
      reply.result = std::move(*error);
    } else {
      const kv::Revision applied(cluster_.state_of(group).applied_index().value);
      reply.result = service::WatchAnswer{service::Watch::start(cluster_.feed_.open(group, applied),
                                                                std::move(request), worker_,
                                                                env_.clock(), std::move(wake))};
    }
  }
  done(std::move(reply));
}

void FakeService::list_groups(GroupId from, size_t limit,
                              Callback<void(service::Reply<service::GroupPage>)> done) {
  std::string call = "groups " + to_string(from) + " " + std::to_string(limit);
  answer<service::GroupPage>(GroupId(1), std::move(call), std::move(done),
                             [from, limit](FakeCluster& c) MR_REQUIRES(c.mutex_) {
                               service::GroupPage page;
                               for (const uint64_t id : c.listed_) {
                                 if (id < from.value) continue;
                                 page.more = page.groups.size() == limit;
                                 if (page.more) break;
                                 service::GroupInfo group = describe(id);
                                 group.id = GroupId(id);
                                 group.hosted = id == 1;
                                 page.groups.push_back(std::move(group));
                               }
                               return page;
                             });
}

void FakeService::group_info(GroupId group,
                             Callback<void(service::Reply<service::GroupInfo>)> done) {
  answer<service::GroupInfo>(group, "group " + to_string(group), std::move(done),
                             [group](FakeCluster&) { return describe(group.value); });
}

void FakeService::list_nodes(Callback<void(service::Reply<std::vector<service::NodeInfo>>)> done) {
  answer<std::vector<service::NodeInfo>>(GroupId(1), "nodes", std::move(done), [](FakeCluster&) {
    return std::vector<service::NodeInfo>{
        {NodeId(7), ":8087", ":9097", "live", true, false, {GroupId(1)}}};
  });
}

void FakeService::cluster_info(Callback<void(service::Reply<service::ClusterInfo>)> done) {
  answer<service::ClusterInfo>(GroupId(1), "cluster", std::move(done), [](FakeCluster&) {
    return service::ClusterInfo{ClusterId(77), NodeId(7), "0.1.0", {1, 2}, 1, 3, 5, 1, NodeId(2)};
  });
}

void FakeService::create_group(const Caller&, GroupId group, std::vector<NodeId> nodes,
                               Callback<void(service::Reply<service::Done>)> done) {
  std::string call = "create " + to_string(group);
  for (const NodeId node : nodes) call += " " + to_string(node);
  answer<service::Done>(GroupId(1), std::move(call), std::move(done),
                        [](FakeCluster&) { return service::Done{}; });
}

void FakeService::split_range(const Caller&, GroupId range, std::string key,
                              Callback<void(service::Reply<service::Done>)> done) {
  answer<service::Done>(
      range, "split " + to_string(range) + " " + key, std::move(done),
      [range, key](FakeCluster& c) MR_REQUIRES(c.mutex_) {
        const auto half = std::find_if(c.ranges_.begin(), c.ranges_.end(),
                                       [&](auto& r) { return r.id == range; });
        service::KeyRange upper{GroupId(range.value + 100), half->version + 1, key, half->end};
        half->end = key;
        c.ranges_.insert(half + 1, std::move(upper));
        return service::Done{};
      });
}

void FakeService::transfer_leadership(const Caller&, GroupId group, NodeId to,
                                      Callback<void(service::Reply<service::GroupInfo>)> done) {
  answer<service::GroupInfo>(group, "lead " + to_string(group) + " " + to_string(to),
                             std::move(done),
                             [group](FakeCluster&) { return describe(group.value); });
}

void FakeService::remove_member(const Caller&, GroupId group, NodeId node,
                                Callback<void(service::Reply<service::Done>)> done) {
  answer<service::Done>(group, "remove " + to_string(group) + " " + to_string(node),
                        std::move(done), [](FakeCluster&) { return service::Done{}; });
}

std::vector<service::ReadinessCheck> FakeService::readiness() {
  check_thread();
  MutexLock lock(cluster_.mutex_);
  return {{"recovered", true, ""}, {"registry", cluster_.ready_, "3 nodes"}};
}

void FakeService::metrics(Callback<void(std::string)> done) {
  check_thread();
  done("# TYPE fake gauge\nfake 1\n");
}

TestServer::TestServer(RestOptions options, size_t workers, bool asynchronous,
                       service::HistoryLimits history, size_t held_bytes_max)
    : cluster(history),
      env_(env::make_posix_environment()),
      client_executor_(env_->start_executor("client")) {
  cluster.add_group(1);
  options.listen = {"127.0.0.1", 0};
  std::vector<keyspace::Router*> routers;
  const auto budgets =
      make_worker_budgets(workers, options.limits.held_bytes_per_worker_max, held_bytes_max);
  for (size_t i = 0; i < workers; ++i) {
    executors_.push_back(env_->start_executor("worker"));
    services_.push_back(
        std::make_unique<FakeService>(cluster, *env_, *executors_.back(), asynchronous));
    routers_.push_back(std::make_unique<keyspace::Router>(
        *services_.back(), links.add_worker(), *executors_.back(), env_->clock(), budgets[i],
        keyspace::RouterOptions{.patience_ns = env::kSecond / 2,
                                .random = env_->random_u64(),
                                .transactions = &transactions_}));
    routers.push_back(routers_.back().get());
  }
  links.open(routers);
  auto server = RestServer::start(options, *env_, routers);
  MR_ASSERT_MSG(server.is_ok(), server.status().message().c_str());
  server_ = std::move(*server);
}

TestServer::~TestServer() {
  cluster.release();
  server_.reset();
  links.close();
  for (auto& router : routers_) router->executor().run_and_wait([&router] { router->stop(); });
  for (auto& executor : executors_) executor->stop();
  client_executor_->stop();
}

service::MemberAddress TestServer::link(uint64_t id, TestServer& other) {
  links.connect(NodeId(id), other.links);
  return {NodeId(id), "127.0.0.1:" + std::to_string(other.server().port())};
}

std::unique_ptr<TestClient> TestServer::connect() {
  return std::make_unique<TestClient>(*env_, *client_executor_, server_->port());
}

Answer TestServer::request(std::string_view method, std::string_view target, std::string_view body,
                           std::string_view headers) {
  std::string text;
  text.append(method).append(" ").append(target).append(" HTTP/1.1\r\nHost: localhost:1\r\n");
  text.append("Connection: close\r\n").append(headers);
  if (!body.empty()) text.append("Content-Length: ").append(std::to_string(body.size())) += "\r\n";
  text.append("\r\n").append(body);
  return connect()->exchange(text, method == "HEAD");
}

}  // namespace multiraft::rest
