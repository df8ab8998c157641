#pragma once
// The sharded keyspace: any key, from any node. The router finds the ranges of a request, executes
// it here or on another node, and repeats what has missed its range. It knows no protocol.
//
// There is one Router per worker. All calls are made on that worker's thread, and every callback
// comes there exactly once, possibly before the call returns. Keys and values must be valid
// (kv/command.h).
//
// An error means that nothing was applied, except kUnknownOutcome and the codes of internal errors.
// A write that may have been applied is resent only if it has an idempotency key (exactly_once.h).
// Once it was in doubt, it ends with its result or with kUnknownOutcome.
//
// A request is refused whole, with service::kForbidden, unless its user may touch all its keys.
// Other nodes trust the parts that they get. A request for several ranges stops between two of them
// if its account has ended.
//
// The account of a caller may limit how long a request waits (admission::Deadline). The error then
// names the range that the request has waited for.
//
// If Caller::forwarded is set, no other node is asked: a range that is not here gives kWrongNode
// with its members, and one that has moved gives service::kRangeMoved at once.

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "admission/accounts.h"
#include "admission/caller.h"
#include "admission/parent_budget.h"
#include "base/call_payload.h"
#include "base/memory_budget.h"
#include "env/clock.h"
#include "env/executor.h"
#include "keyspace/group_router.h"
#include "keyspace/peers.h"
#include "keyspace/remote_ranges.h"
#include "keyspace/retry.h"
#include "kv/command.h"
#include "service/service.h"

namespace multiraft::admission {
class Scheduler;
class WriteWindows;
}  // namespace multiraft::admission

namespace multiraft::nodes {
struct CutReport;
}

namespace multiraft::keyspace {

class Cuts;
class Feeds;
class Fences;
class PeerServer;
class RangeCaller;
class Snapshots;
class Sweeper;
class Transactions;
struct LockReport;
class Watches;

/// The large responses of one worker that are on their way to other nodes. Further ones wait.
inline constexpr size_t kPeerResponseBytesMax = 48 * limits::kMiB;

struct RouterOptions {
  /// How long a request, or each part of it, is repeated.
  int64_t patience_ns = Retry::kPatienceNs;
  /// Requests of this worker that wait for one other node. More get kOverloaded.
  size_t requests_per_node_max = 8'192;
  size_t bytes_per_node_max = 64 * limits::kMiB;
  /// The values that one batch returns. Gets beyond it fail with kTooLarge.
  size_t batch_answer_bytes_max = 64 * limits::kMiB;
  /// Names the watches of this worker on other nodes: must be random for each router.
  uint64_t random = 0;
  /// The same for all routers of a node; must outlive them. Null: a transaction across ranges fails
  /// with kCrossRange, and cut() must not be called.
  Transactions* transactions = nullptr;
  /// The same for all routers of a node.
  std::shared_ptr<admission::Tenants> tenants = std::make_shared<admission::Tenants>();
  /// That of the worker; must outlive the router. Null: the router makes one.
  admission::Scheduler* scheduler = nullptr;
  /// Those of the worker; must outlive the router. Null if the service has none.
  const admission::WriteWindows* windows = nullptr;
  /// That of the node; must outlive the router. Null: there is no limit on the sum of the budgets.
  admission::ParentBudget* parent = nullptr;
};

/// The reason of kUnknownOutcome if some ranges have removed their keys, and the next one has
/// failed.
inline constexpr std::string_view kPartlyErased = "partly_erased";

struct EraseAnswer {
  /// kApplied; or kOtherRequest if a range knows the idempotency key for other keys.
  kv::ResultCode code = kv::ResultCode::kApplied;
  bool replayed = false;  ///< Every range had executed it before.
};

struct BatchAnswer {
  /// The caller may not run all operations, so none was run and there are no results.
  std::optional<service::Error> refusal;
  std::vector<std::variant<kv::OperationResult, service::Error>> results;  ///< One per operation.
  std::vector<std::shared_ptr<const MemoryCharge>> charges;                ///< Count the values.
};

struct RefreshRequest {
  std::vector<kv::Selector> selectors;  ///< From 1 to limits::kTransactionItemsMax.
  bool is_consistent = true;            ///< Otherwise each range is read only once.
  std::optional<service::Reservation> reservation{};
};

struct RefreshAnswer {
  std::vector<kv::Selector> selectors;
  /// Those of each selector. Empty if they are more than a transaction may read.
  std::vector<kv::SelectedRows> rows{};
  bool is_consistent = false;  ///< The rows are one strictly serializable read.
  bool is_reserved = false;
  std::vector<std::shared_ptr<const MemoryCharge>> charges{};
};

/// What the parts of a router work with. The references must outlive them.
struct RouterContext {
  service::Service& service;
  Peers& peers;
  env::Executor& executor;
  env::Clock& clock;
  const std::shared_ptr<MemoryBudget> budget;
  const std::shared_ptr<admission::Accounts> accounts;

  env::TimerId after(int64_t ns, Task task) const {
    return executor.run_at(clock.now() + ns, std::move(task));
  }
};

class Router {
 public:
  template <class T>
  using Done = Callback<void(Routed<T>)>;

  /// All must outlive the router, and the router every callback of the service. The accounts
  /// that it opens are charged to `budget`.
  Router(service::Service& service, Peers& peers, env::Executor& executor, env::Clock& clock,
         const std::shared_ptr<MemoryBudget>& budget, const RouterOptions& options = {});
  ~Router();

  // -- Keys of one range.

  /// `command` is a put or a delete of `key`.
  void write(const Caller& caller, std::string key, SharedBytes command,
             Done<service::WriteAnswer> done);
  void read(const Caller& caller, std::string key, const service::ReadOptions& options,
            Done<service::ReadAnswer> done);

  // -- Keys of any ranges, atomically (txn/README.md).

  /// Strictly serializable.
  void transact(const Caller& caller, const kv::Transaction& transaction,
                Done<service::WriteAnswer> done);
  /// For a client whose transaction has lost a conflict: reads its keys again, and may first
  /// reserve them for a commit with Caller::reservation.
  void refresh(const Caller& caller, RefreshRequest request, Done<RefreshAnswer> done);
  /// Ends a reservation that no commit has used. It does not wait for the ranges.
  void release(const Caller& caller, uint64_t reservation,
               const std::vector<kv::Selector>& selectors, Done<service::Done> done);
  /// The locks in the replica of a range on this node or another one. Keys that the caller may
  /// not read are empty.
  void locks(const Caller& caller, GroupId range, NodeId node,
             Callback<void(Result<LockReport>)> done);

  // -- Keys of any ranges. Each range executes its part atomically; the whole is not atomic.

  /// One page, from a single state of one range; ScanPage::next leads on. A page is empty only if
  /// it is the last, or if a forwarded scan has reached a range that is not here. With `count_only`
  /// it adds up all ranges, one after the other.
  void scan(const Caller& caller, service::ScanQuery query, const service::ReadOptions& options,
            Done<service::ScanAnswer> done);
  /// Deletes the keys in [start, end), one range after the other. An empty `end` is the end of the
  /// keyspace. kPartlyErased if only some ranges have done so.
  void erase(const Caller& caller, std::string start, std::string end, std::string token,
             Done<EraseAnswer> done);
  /// Executes the operations of each range as one transaction, in their order. Together they must
  /// pass kv::check_limits(). Their views must stay valid until `done` is called.
  void batch(const Caller& caller, std::vector<kv::Operation> operations,
             Callback<void(BatchAnswer)> done);
  /// Makes each key a border, which even `-merge` keeps for `sticky_seconds`. Answers with the
  /// ranges that begin there, once the index here has them. May be repeated after any error.
  void split(const Caller& caller, std::vector<std::string> keys, uint32_t sticky_seconds,
             Done<std::vector<service::KeyRange>> done);
  /// Refuses keys that must not become borders, because they would stop a log.
  void check_boundaries(const Caller& caller, std::vector<std::string> keys,
                        Callback<void(std::optional<service::Error>)> done);

  /// The keys of explicit groups.
  GroupRouter& groups() { return groups_; }
  /// Streams of changes (watch/watches.h).
  Watches& watches() const { return *watches_; }
  /// States of a span at one instant (history/snapshots.h).
  Snapshots& snapshots() const { return *snapshots_; }
  /// Spans whose changes are kept (history/feeds.h).
  Feeds& feeds() const { return *feeds_; }
  /// Spans that only one client may change (fences.h).
  Fences fences() const;

  // -- For the node.

  /// Answers what the router of another node has sent with Peers::ask().
  void serve(NodeId from, const CallPayload& request, Callback<void(Result<CallPayload>)> done,
             host::PeerPatience patience = {});
  /// From now on this router ends what dead coordinators have left. One router per node, with
  /// RouterOptions::transactions.
  void start_sweeper();
  /// Ends the requests that pause or wait for other nodes, and refuses later ones.
  void stop();

  service::Service& service() const { return context_.service; }
  Peers& peers() const { return context_.peers; }
  env::Executor& executor() const { return context_.executor; }
  env::Clock& clock() const { return context_.clock; }
  const std::shared_ptr<MemoryBudget>& budget() const { return context_.budget; }
  admission::Accounts& accounts() const { return *context_.accounts; }
  /// For the work that a protocol does with large responses.
  admission::Scheduler& scheduler() const;
  /// See WriteWindows::check_backlog(). Without a group, the request is for the keyspace.
  Status check_backlog(const admission::Account& account, std::optional<GroupId> group) const;
  /// See RouterOptions::parent.
  admission::ParentBudget* parent_budget() const;
  /// What a client sends as Caller::first_attempt_ms.
  uint64_t time_for_retries_ms() const;
  /// For a request of the program that runs the node.
  Caller local_caller() const { return Caller::unrestricted(accounts().for_client()); }

  // -- Counters of requests, or parts of them. Any thread.
  uint64_t forwards() const;
  uint64_t retries() const;
  /// Attempts at a cut for a snapshot or a checkpoint that have succeeded, and that have failed.
  uint64_t cuts() const;
  uint64_t failed_cuts() const;
  /// Puts its checkpoints that keep failing into the report, unless that has longer stalls.
  void report_stalls(nodes::CutReport& report) const;
  /// The size of the large responses that are on their way to other nodes. Any thread.
  uint64_t peer_response_bytes() const;

 private:
  const RouterContext context_;
  const std::unique_ptr<RangeCaller> ranges_;
  GroupRouter groups_;
  const std::unique_ptr<PeerServer> server_;
  const std::unique_ptr<Cuts> cuts_;
  const std::unique_ptr<Snapshots> snapshots_;
  const std::unique_ptr<Watches> watches_;
  const std::unique_ptr<Feeds> feeds_;
  const std::unique_ptr<admission::Scheduler> own_scheduler_;
  std::unique_ptr<Sweeper> sweeper_;
};

}  // namespace multiraft::keyspace
