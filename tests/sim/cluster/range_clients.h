#pragma once
// Clients of the sharded keyspace. They ask any node, as through its HTTP interface, are sent on
// where the range of their key is elsewhere, and ask again where it has moved. What they are told
// is judged against the replayed ranges (key_space.h), and at the end by the linearizability
// checker, which knows nothing of ranges.

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "histories.h"
#include "machines.h"
#include "requests.h"

namespace multiraft::sim {

class RangeClients {
 public:
  RangeClients(Machines& machines, const Settings& settings);
  ~RangeClients();

  /// They begin to ask, in turns of `think_ns` on average. Again only when they are idle.
  void begin(int64_t think_ns);
  /// What they have asked is still answered.
  void end() { asking_ = false; }
  /// The process is gone, and with it all answers that it owed.
  void process_ended(uint64_t node);
  /// Every request to a process that nothing held up has been answered in time.
  void check_deadlines();
  bool idle() const { return walks_.empty(); }

  /// What is wrong with the histories; empty if they are linearizable.
  std::string judge() const;
  uint64_t answered() const { return answered_; }

 private:
  /// A request on its way to whoever has the key.
  struct Walk {
    Request request;
    uint64_t step = 0;  ///< Counts who was asked: answers to earlier steps are dropped.
    uint64_t node = 0;  ///< That was asked last.
    env::MonotonicTime sent;
    int hops = 0;         ///< Since the client's own node.
    int repetitions = 0;  ///< Because the range had moved.
    int retries = 0;      ///< Because the outcome was unknown.
    bool maybe_applied = false;
    /// How new each key has to be.
    std::map<std::string, kv::Revision> acknowledged;
    std::string page_start;  ///< Of a scan: where the next page begins.
    std::map<std::string, std::string> scanned;
  };
  using Number = uint64_t;

  void next(uint64_t client, int64_t after_ns);
  void ask(uint64_t client);
  /// Asks `node` and makes this the walk's present step.
  void send(Number number, uint64_t node);
  void send_later(Number number, int64_t after_ns, bool elsewhere);
  /// Null where the answer is to a step that is over.
  Walk* at_step(Number number, uint64_t step);
  uint64_t any_node();

  // On the thread of the node's service.
  void serve(Number number, service::Service& service);
  void write(Number number, service::Service& service, GroupId range);
  void read(Number number, service::Service& service, GroupId range);
  void scan(Number number, service::Service& service, const service::KeyRange& range);

  void written(Number number, const service::WriteAnswer& answer);
  void was_read(Number number, const service::Reply<service::ReadAnswer>& reply);
  void take_page(Number number, const service::ScanQuery& query, const kv::ScanPage& page);
  void refused(Number number, const service::Error& error);
  void moved(Number number);
  void lost(Number number);
  void finish(Number number, linearizability::Outcome outcome);
  void judge_age(const Walk& walk, std::string_view start, std::string_view end,
                 kv::Revision revision);
  void acknowledge(const std::string& key, kv::Revision revision);
  void violate(const Walk& walk, const std::string& wrong);

  Machines& machines_;
  const Settings& settings_;
  Prng random_;
  Requests requests_;
  env::SimExecutor executor_;
  int64_t think_ns_ = 0;
  bool asking_ = false;
  uint64_t periods_ = 0;  ///< Calls of begin(). Turns from an earlier period are dropped.
  Number next_number_ = 1;
  uint64_t answered_ = 0;
  std::map<Number, Walk> walks_;
  std::map<std::string, kv::Revision> acknowledged_;  ///< The newest write of each key.
  Histories histories_;
};

}  // namespace multiraft::sim
