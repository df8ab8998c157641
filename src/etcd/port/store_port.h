#pragma once
// The port of one store on one node: its listener and its connections.
//
//   accepted --first bytes--+--> TLS, on the gate's thread --first bytes--+
//                           +---------------------------------------------+
//     +--> the relay's mark is taken off
//     +--> with a replica: gRPC or the gateway; without one: the relay, unless marked

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "admission/scheduler.h"
#include "base/lifetime.h"
#include "etcd/port/call_counter.h"
#include "etcd/port/grpc_health.h"
#include "etcd/port/memory_gate.h"
#include "etcd/port/rate_limit.h"
#include "etcd/port/relay.h"
#include "etcd/port/shared_port_state.h"
#include "grpc/connection.h"

namespace multiraft::etcd {

/// Belongs to the worker of its group.
class StorePort {
 public:
  StorePort(SharedPortState& shared_state, env::Executor& executor, PortSettings settings,
            grpc::Service* service);
  ~StorePort();
  StorePort(const StorePort&) = delete;
  StorePort& operator=(const StorePort&) = delete;

  const PortSettings& settings() const { return settings_; }
  void set_rate(uint32_t requests_per_s);
  /// As Ports::set_service().
  void set_service(grpc::Service* service);
  /// Stops listening and drains all connections. Keeps `token` until the last of them has closed.
  void drain(std::shared_ptr<void> token);

 private:
  enum class Kind : uint8_t { kLocal, kRelayed, kAny };
  /// What a connection uses, from its accept to its end.
  struct Ticket {
    MemoryCharge descriptors;
    MemoryCharge memory;
  };
  /// A connection whose protocol is not known yet.
  struct Arrival {
    Ticket ticket;
    std::unique_ptr<env::Stream> stream;
    std::string first;
    bool is_marked = false;
    bool is_waiting = false;  ///< For the replica.
    env::TimerId timer = 0;
  };
  struct Client {
    Ticket ticket;
    std::shared_ptr<grpc::Connection> connection;
    const Relay* relay = nullptr;
    env::TimerId timer = 0;
    env::MonotonicTime deadline{INT64_MAX};  ///< When the timer closes it.
  };

  void listen();
  void report(const std::string& problem);
  void accept(std::unique_ptr<env::Stream> stream);
  std::optional<Ticket> take_ticket();
  void arrive(Ticket ticket, std::unique_ptr<env::Stream> stream);
  void read_first(uint64_t id);
  void classify(uint64_t id);
  Arrival take_arrival(uint64_t id);
  void shake_hands(Arrival arrival);
  void refuse(Arrival arrival, std::string_view reason);
  void serve(Arrival arrival);
  void relay(Arrival arrival);
  void connect(const std::string& host, Relay::OnConnected done);
  void add_client(Client client, std::string_view first, int64_t lifetime_ns);
  void remove_client(uint64_t id);
  void close_after(uint64_t id, int64_t delay_ns);
  std::vector<uint64_t> clients_of(Kind kind) const;
  void close_clients(Kind kind);
  void drain_clients(Kind kind, int64_t limit_ns);
  bool hands_over() const;
  void note_refusal();
  void end_waiting();
  void watch_relays();

  SharedPortState& shared_state_;
  env::Executor& executor_;
  PortSettings settings_;
  admission::Scheduler& scheduler_;
  const std::shared_ptr<admission::Share> descriptors_;
  const std::shared_ptr<admission::Share> memory_;
  /// Null unless the port speaks TLS.
  std::shared_ptr<security::TenantGate::Tenant> tenant_;
  /// Not empty if nobody is admitted.
  std::string_view closed_because_;
  grpc::Service* service_ = nullptr;
  RateLimit rate_limit_;
  MemoryGate memory_gate_;
  CallCounter insecure_calls_;
  GrpcHealth health_;

  MemoryCharge listener_descriptor_;
  std::unique_ptr<env::Listener> listener_;
  std::string problem_;
  std::map<uint64_t, Arrival> arrivals_;
  std::map<uint64_t, Client> clients_;
  uint64_t last_id_ = 0;
  size_t relays_ = 0;
  bool is_draining_ = false;
  std::shared_ptr<void> drain_token_;
  std::optional<env::MonotonicTime> warned_at_;
  env::MonotonicTime next_machine_warning_;  ///< About a client on another machine.

  env::TimerId listen_timer_ = 0;
  env::TimerId wait_timer_ = 0;  ///< Set while connections wait for the replica.
  env::TimerId relay_timer_ = 0;
  Lifetime lifetime_;
};

}  // namespace multiraft::etcd
