#pragma once
// Clients that read and write through any node. Each answer is compared at once with what the
// replicas did. At the end the linearizability checker, which knows nothing about replicas, judges
// the complete histories.

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "histories.h"
#include "keyspace/router.h"
#include "machines.h"
#include "requests.h"

namespace multiraft::sim {

class Clients {
 public:
  explicit Clients(Machines& machines, const Settings& settings);
  ~Clients();

  /// Starts to send requests for these groups, with a pause of about `think_ns` between them.
  void begin(std::vector<GroupId> groups, int64_t think_ns);
  void add_group(GroupId group) { groups_.push_back(group); }
  /// Sends no new requests. Open ones are still answered.
  void end() { asking_ = false; }
  /// The process ended, so its outstanding answers will never arrive.
  void process_ended(uint64_t node);
  /// Checks that every request to an undisturbed process was answered in time.
  void check_deadlines();
  bool idle() const { return waiting_.empty(); }

  /// The keys with a time to live that exist now, each with its group and its value.
  using ExpiringKeys = std::set<std::tuple<GroupId, std::string, std::string>>;
  ExpiringKeys expiring_keys(const registry::RegistryView& registry) const;
  /// True if none of these values is left; otherwise `missing` names one.
  bool have_expired(const ExpiringKeys& keys, const registry::RegistryView& registry,
                    std::string& missing) const;
  /// True if no key with a time to live is left; otherwise `missing` names one.
  bool all_expired(const registry::RegistryView& registry, std::string& missing) const;
  /// Checks the recorded histories. Returns an empty string if they are linearizable.
  std::string judge() const;
  uint64_t answered() const { return answered_; }

 private:
  void next(uint64_t client, int64_t after_ns);
  void ask(uint64_t client);
  uint64_t choose_node(GroupId group);
  void write(uint64_t number, const Request& request);
  void read(uint64_t number, const Request& request);
  void route(uint64_t number, keyspace::Router& router);
  void routed_write_ended(uint64_t number, const service::Reply<service::WriteAnswer>& reply);
  void routed_read_ended(uint64_t number, const service::Reply<service::ReadAnswer>& reply);
  void written(uint64_t number, const host::WriteResult& result);
  void was_read(uint64_t number, const host::ReadPermit& permit);
  /// Fills in what a read returned. False if it returned nothing that can be checked.
  bool read_key(Request& request, const host::ReadPermit& permit);
  bool scan(Request& request, const host::ReadPermit& permit);
  void judge_permit(const Request& request, const host::ReadPermit& permit);
  /// Reports `wrong` as a violation by this request. Does nothing if `wrong` is empty.
  void report(const Request& request, const std::string& wrong);
  void finish(uint64_t number, linearizability::Outcome outcome);

  Machines& machines_;
  const Settings& settings_;
  Prng random_;
  Requests requests_;
  env::SimExecutor executor_;
  std::vector<GroupId> groups_;
  int64_t think_ns_ = 0;
  bool asking_ = false;
  uint64_t next_number_ = 1;
  uint64_t answered_ = 0;
  std::map<uint64_t, Request> waiting_;
  /// Index of the newest local read per process and group. It must never go back.
  std::map<std::pair<uint64_t, GroupId>, LogIndex> seen_;
  Histories histories_;
};

}  // namespace multiraft::sim
