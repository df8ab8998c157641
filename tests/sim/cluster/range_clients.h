#pragma once
// Clients of the sharded keyspace. They call the router of any worker of any node, as the library
// does, or send HTTP requests. Their answers are judged against the replayed ranges
// (answer_judge.h), and at the end by the linearizability checker, which knows nothing of ranges.

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "answer_judge.h"
#include "histories.h"
#include "http_router.h"
#include "keyspace/router.h"
#include "machines.h"
#include "peaks.h"
#include "requests.h"
#include "serial_judge.h"

namespace multiraft::sim {

class RangeClients {
 public:
  RangeClients(Machines& machines, HttpClients& http, const Settings& settings);
  ~RangeClients();

  /// They begin to ask, in turns of `think_ns` on average. Again only when they are idle.
  void begin(int64_t think_ns);
  /// What they have asked is still answered.
  void end() { asking_ = false; }
  /// Sends one more request that writes, at once and by a client of its own.
  void write_once();
  /// The process is gone, and with it all answers that it owed.
  void process_ended(uint64_t node);
  /// Every request to a process that nothing held up has been answered in time.
  void check_deadlines();
  /// True if a request that deletes the key has been in progress since then.
  bool has_asked_to_delete(const std::string& key, env::MonotonicTime since) const {
    return deletions_.contains(key) && deletions_.at(key).highest_since(since) > 0;
  }
  bool idle() const { return walks_.empty(); }

  /// Clients accept every refusal, so a router that only refuses would pass. Once the cluster has
  /// recovered, each node must therefore answer each kind of probe (Requests::draw_probe()).
  void begin_probes();
  /// Sends again those that have failed. Otherwise `missing` says which one is left.
  bool probes_succeeded(std::string& missing);

  /// True if all locks are newer than `time`. Otherwise `missing` says where an older one is.
  bool has_no_lock_from(env::MonotonicTime time, std::string& missing);
  /// Otherwise `missing` says where a lock or a record is left.
  bool transactions_have_ended(std::string& missing);

  /// What is wrong with the histories; empty if nothing is.
  std::string judge() const;
  /// Other clients of the keyspace add their requests to the same order.
  SerialJudge& serial() { return serial_; }
  uint64_t answered() const { return answered_; }

 private:
  using Number = uint64_t;
  using Probe = std::pair<uint64_t, uint64_t>;  ///< Node and kind.
  /// A request, which may take several calls: pages, or repetitions.
  struct Walk {
    Number number = 0;
    Request request;
    uint64_t node = 0;  ///< Whose router has it now; 0: none.
    env::MonotonicTime sent;
    int retries = 0;  ///< Because the outcome was unknown.
    bool maybe_applied = false;
    uint64_t first_attempt_ms = 0;  ///< 0: the client sends none, and so does not retry.
    std::optional<Probe> probe;
    /// With a credential, it uses HTTP. Its connection then notices failures and judges its time.
    HttpSession http;
    Acknowledged before;
    env::MonotonicTime called;
    std::map<std::string, std::string> scanned;
    std::vector<std::string> deleted_keys;
  };

  void next(uint64_t client, int64_t after_ns);
  void ask(uint64_t client);
  void book(uint64_t client, uint64_t node);
  /// A client that makes a single request.
  uint64_t extra_client() const { return settings_.range_clients + next_number_; }
  Walk& add_walk(uint64_t client, Request request);
  void send(Walk& walk, uint64_t node);
  template <class Router>
  auto caller_for(Walk& walk, const Router& router);
  void note_way(const Walk& walk);
  uint64_t any_node();

  // With a keyspace::Router, on its thread, or with an HttpRouter.
  template <class Router>
  void call(Walk& walk, Router& router);
  template <class Router>
  void call_batch(Walk& walk, Router& router);
  /// A callback for the router that passes a success to `take`.
  template <class T>
  keyspace::Router::Done<T> then(Walk& walk,
                                 void (RangeClients::*take)(Walk&, const keyspace::Routed<T>&));

  void written(Walk& walk, const keyspace::Routed<service::WriteAnswer>& reply);
  void booked(Walk& walk, const kv::Outcome& outcome);
  void was_read(Walk& walk, const keyspace::Routed<service::ReadAnswer>& reply);
  void take_page(Walk& walk, const keyspace::Routed<service::ScanAnswer>& reply);
  void counted(Walk& walk, const keyspace::Routed<service::ScanAnswer>& reply);
  void erased(Walk& walk, const keyspace::Routed<keyspace::EraseAnswer>& reply);
  void take_batch(Walk& walk, const keyspace::BatchAnswer& answer);
  void take_result(const Walk& walk, linearizability::Operation& operation,
                   const kv::OperationResult& result);
  void refused(Walk& walk, const service::Error& error);
  void lost(Walk& walk);
  void finish(Walk& walk, linearizability::Outcome outcome);
  /// The operations have their outcomes already.
  void finish(Walk& walk);
  void add_event(const Walk& walk);
  /// `outcome` is null if it is unknown.
  void add_booking(const Walk& walk, const kv::Outcome* outcome);
  AnswerJudge judge_of(const Walk& walk) const;
  void acknowledge(const Walk& walk, const linearizability::Operation& write,
                   kv::Revision revision);
  void violate(const Walk& walk, const std::string& wrong);

  Machines& machines_;
  HttpClients& http_;
  const Settings& settings_;
  Prng random_;
  Requests requests_;
  env::SimExecutor executor_;
  int64_t think_ns_ = 0;
  bool asking_ = false;
  uint64_t periods_ = 0;  ///< Calls of begin(). Turns from an earlier period are dropped.
  Number next_number_ = 1;
  uint64_t answered_ = 0;
  /// A walk stays until its router has answered or its process has ended, so callbacks may refer to
  /// it.
  std::map<Number, Walk> walks_;
  Acknowledged acknowledged_;
  std::map<std::string, Peaks> deletions_;  ///< By key: how many are in progress.
  /// By client: a key of its last transfer. It reads that at once, while it may still be locked.
  std::map<uint64_t, std::string> read_backs_;
  std::set<Probe> probes_;  ///< Those that have not succeeded yet.
  std::string last_refusal_;
  Histories histories_;
  SerialJudge serial_;
};

}  // namespace multiraft::sim
