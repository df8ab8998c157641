#include "access_drill.h"

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/coverage.h"
#include "registry/machine.h"

namespace multiraft::sim {
namespace {

/// The promise of the manual to a node that hears the notice of the registry's leader.
constexpr int64_t kWithdrawalNs = 2 * env::kSecond;
/// The other nodes send a notice to four nodes per second.
constexpr int64_t kNoticeNs = env::kSecond;
/// A node checks the credentials of its streams twice per second.
constexpr int64_t kStreamEndNs = 510 * env::kMillisecond;
constexpr int64_t kDrillFreezeNs = 3 * env::kSecond;
constexpr int64_t kDrillProbeNs = 100 * env::kMillisecond;

class AccessDrill {
 public:
  AccessDrill(Machines& machines, Operators& operators, HttpClients& clients, UserAdmin& admin,
              Prng random)
      : machines_(machines),
        operators_(operators),
        clients_(clients),
        admin_(admin),
        random_(random) {}

  /// False if a step does not finish within `limit_ns`; `missing` then names it.
  bool run(int64_t limit_ns, std::string& missing) {
    if (!operators_.await_settled(limit_ns, missing)) return false;
    leader_ = machines_.leader(registry::kRegistryGroup);
    std::vector<uint64_t> others;
    const auto view = operators_.view();
    for (const registry::NodeRecord& node : view->nodes()) {
      if (node.id.value != leader_) others.push_back(node.id.value);
    }
    if (others.size() < 2) return true;  // The registry needs a majority without the victim.
    victim_ = others[random_.below(others.size())];
    missing = "no guest is invited";
    if (!machines_.wait([this] { return has_guest(); }, limit_ns)) return false;
    open_watch(limit_ns);
    machines_.pass(kDrillProbeNs);

    const int64_t allowed_ns = disturb_victim(view->nodes().size());
    const auto is_withdrawn = std::make_shared<bool>(false);
    admin_.withdraw(**guest_, victim_, [is_withdrawn] { *is_withdrawn = true; });
    const auto is_committed = [this] { return !has_access(*operators_.view()); };
    // The victim may be needed for a majority after all, and then the change waits for its return.
    if (machines_.wait(is_committed, kWithdrawalNs)) probe(allowed_ns);
    machines_.heal();

    missing = "the access of a guest is not withdrawn";
    if (!machines_.wait([&] { return *is_withdrawn; }, limit_ns)) return false;
    admin_.await_service();
    return operators_.await_settled(limit_ns, missing);
  }

 private:
  Credential& credential() const { return *(*guest_)->credential; }

  bool has_guest() {
    if (!*guest_ && admin_.idle()) {
      admin_.invite([guest = guest_](auto invited) { *guest = std::move(invited); });
    }
    return guest_->has_value() && has_access(*machines_.node(victim_).controller().view());
  }

  bool has_access(const registry::RegistryView& view) const {
    const auto user = view.users()->find(credential().user);
    return user && !user->tokens.empty() && !user->grants.empty();
  }

  void open_watch(int64_t limit_ns) {
    HttpCall watch = HttpClients::watch(limit_ns);
    watch.timeout_ms = kDrillProbeNs / env::kMillisecond;
    watch.done = [has_ended = has_watch_ended_](const HttpResult& result) {
      if (result.response && result.response->status == 200) {
        MR_COVERAGE("sim: a withdrawal ends a watch");
      }
      *has_ended = true;
    };
    clients_.send_alone(victim_, credential(), {Needs::Role::kReader, {{}}}, std::move(watch));
  }

  /// Returns how long after the commit the victim may still accept the credential.
  int64_t disturb_victim(size_t nodes) {
    switch (random_.below(3)) {
      case 0:
        machines_.say(victim_, "has a disk that hangs during a withdrawal");
        machines_.node(victim_).environment().hang_disk(true);
        return kWithdrawalNs;
      case 1:
        machines_.freeze(victim_, kDrillFreezeNs);
        return kWithdrawalNs;
      default:
        machines_.say(victim_, "does not hear the registry's leader during a withdrawal");
        machines_.network().set_cut(SimNode::host_name(NodeId(leader_)),
                                    SimNode::host_name(NodeId(victim_)), true);
        return kWithdrawalNs + kNoticeNs * static_cast<int64_t>((nodes + 3) / 4);
    }
  }

  /// Local reads need no other node, so only the check of the credential can refuse them.
  void probe(int64_t allowed_ns) {
    const env::MonotonicTime deadline = machines_.now() + allowed_ns;
    UserAdmin::require_refusal(credential(), victim_, deadline);
    machines_.pass(allowed_ns);
    for (env::MonotonicTime end = deadline + kStreamEndNs; machines_.now() < end;) {
      clients_.send_alone(victim_, credential(), {Needs::Role::kReader},
                          {.target = "/v1/kv/k0?consistency=local"});
      if (machines_.frozen(victim_)) end = machines_.now() + kDrillProbeNs + kStreamEndNs;
      if (!machines_.pass(kDrillProbeNs)) return;
    }
    if (*has_watch_ended_) return;
    machines_.violate("UNAUTHORIZED: node " + std::to_string(victim_) + " continues a watch of " +
                      credential().user + ", whose access was withdrawn");
  }

  Machines& machines_;
  Operators& operators_;
  HttpClients& clients_;
  UserAdmin& admin_;
  Prng random_;
  uint64_t leader_ = 0;
  uint64_t victim_ = 0;
  // -- Shared with callbacks, which may outlive the drill after a violation.
  const std::shared_ptr<std::optional<UserAdmin::Guest>> guest_ =
      std::make_shared<std::optional<UserAdmin::Guest>>();
  const std::shared_ptr<bool> has_watch_ended_ = std::make_shared<bool>(false);
};

}  // namespace

void run_access_drill(Machines& machines, Operators& operators, HttpClients& clients,
                      UserAdmin& admin, int64_t limit_ns) {
  Prng random(machines.settings().seed ^ 0xacce55);
  if (!machines.settings().users || !machines.violation().empty() || !random.chance(0.5)) return;
  std::string missing;
  if (!AccessDrill(machines, operators, clients, admin, random).run(limit_ns, missing)) {
    machines.violate("STUCK: the drill of access fails: " + missing);
  }
}

}  // namespace multiraft::sim
