#include "user_admin.h"

#include <algorithm>
#include <boost/json/parse.hpp>
#include <boost/json/value.hpp>
#include <memory>
#include <utility>

#include "base/coverage.h"
#include "random_time.h"

namespace multiraft::sim {
namespace {

/// After the faults, nodes need up to two seconds to connect again, and a second for their next
/// notices. A node that still lacks a change 1.5 seconds later is behind at its next tick.
constexpr int64_t kHearingNs = 5 * env::kSecond;

std::string user_path(const Credential& credential) { return "/v1/auth/users/" + credential.user; }

std::string grants_body(const Credential& credential) {
  return std::string(R"({"grants":[{"group":"sharded","role":")") +
         (credential.role == Needs::Role::kWriter ? "writer" : "reader") + R"(","prefix":")" +
         credential.prefix + "\"}]}";
}

}  // namespace

UserAdmin::UserAdmin(Machines& machines, Operators& operators, HttpClients& clients)
    : machines_(machines),
      operators_(operators),
      clients_(clients),
      random_(machines.settings().seed ^ 0x05e25) {}

uint64_t UserAdmin::any_node(uint64_t avoided) {
  std::vector<uint64_t> nodes = machines_.serving();
  std::erase(nodes, avoided);
  return nodes.empty() ? 1 : nodes[random_.below(nodes.size())];
}

void UserAdmin::ask(uint64_t node, HttpCall call, Then then) {
  ++requests_;
  // Half of the time limit is left for the confirmations, which take two seconds at most.
  call.timeout_ms = draw_ns(random_, env::kSecond, 5 * env::kSecond) / env::kMillisecond;
  call.done = [this, then = std::move(then)](const HttpResult& result) {
    --requests_;
    then(result.response ? &*result.response : nullptr);
  };
  clients_.send_alone(node, clients_.admin(), {Needs::Role::kAdmin}, std::move(call));
}

// -- Users.

/// It never retries, because an attempt that is still on its way could undo a later withdrawal.
void UserAdmin::create(Credential wanted, std::function<void(std::optional<Guest>)> then) {
  const uint64_t node = any_node(0);
  const auto take_token = [this, wanted, then](const client::Response* response) {
    if (response == nullptr || response->status != 201) return then(std::nullopt);
    const boost::json::value token = boost::json::parse(response->body);
    Credential& made = clients_.add(wanted);
    made.token = std::string(token.at("token").as_string());
    then(Guest{&made, std::string(token.at("id").as_string()),
               static_cast<Guest::Withdrawal>(random_.below(3))});
  };
  ask(node, {.method = "PUT", .target = user_path(wanted), .body = grants_body(wanted)},
      [this, node, wanted, then, take_token](const client::Response* response) {
        if (response == nullptr || response->status != 200) return then(std::nullopt);
        ask(node, {.method = "POST", .target = user_path(wanted) + "/tokens"}, take_token);
      });
}

void UserAdmin::begin() {
  using Role = Needs::Role;
  if (!machines_.settings().users) return;
  const int64_t limit_ns = 100 * machines_.settings().election_ns();
  std::vector<Credential*> made;
  for (const Credential& wanted :
       {Credential{"app", Role::kWriter}, Credential{"viewer", Role::kReader},
        Credential{"tenant", Role::kWriter, "k1"}}) {
    const auto guest = std::make_shared<std::optional<Guest>>();
    const auto exists = [&] {
      if (!*guest && idle()) create(wanted, [guest](auto result) { *guest = std::move(result); });
      return guest->has_value();
    };
    if (!machines_.wait(exists, limit_ns)) return machines_.violate("STUCK: no user is created");
    made.push_back((*guest)->credential);
  }
  made.push_back(&clients_.add(
      {.user = "app", .role = Role::kWriter, .identity = std::string(kUserIdentity) + "app"}));
  permanent_.assign(made.begin(), made.end());
  await_service();
  for (Credential* const each : made) each->is_permanent = true;

  clients_.add({.user = "a client without credentials"});
  clients_.add({.user = "an unknown token", .token = "mrt_unknown"});
  clients_.add({.user = "an unknown user", .identity = std::string(kUserIdentity) + "nobody"});
  clients_.add({.user = "a client without TLS",
                .token = made.front()->token,
                .identity = std::string(kPlainIdentity)});
  invite_later();
}

void UserAdmin::await_service() {
  struct Probe {
    uint64_t node = 0;
    const Credential* credential = nullptr;
    bool is_open = false;
    bool is_served = false;
  };
  std::vector<std::shared_ptr<Probe>> probes;
  for (const uint64_t node : machines_.serving()) {
    for (const Credential* const credential : permanent_) {
      probes.push_back(std::make_shared<Probe>(Probe{node, credential}));
    }
  }
  const auto are_served = [&] {
    std::erase_if(probes, [this](const std::shared_ptr<Probe>& probe) {
      return probe->is_served || !machines_.node(probe->node).serves();
    });
    for (const std::shared_ptr<Probe>& probe : probes) {
      if (std::exchange(probe->is_open, true)) continue;
      const auto done = [probe](const HttpResult& result) {
        probe->is_open = false;
        probe->is_served = result.response && result.response->status == 200;
      };
      clients_.send_alone(probe->node, *probe->credential, {Needs::Role::kUser},
                          {.target = "/v1/auth/whoami", .done = done});
    }
    return probes.empty();
  };
  const int64_t limit_ns = kHearingNs + 5 * machines_.settings().election_ns();
  if (probes.empty() || machines_.wait(are_served, limit_ns)) return;
  machines_.violate("LOCKED OUT: node " + std::to_string(probes.front()->node) +
                    " does not serve " + probes.front()->credential->user +
                    " in a healthy cluster");
}

// -- Guests.

void UserAdmin::invite(std::function<void(std::optional<Guest>)> then) {
  create({"guest" + std::to_string(++guests_), Needs::Role::kWriter}, std::move(then));
}

void UserAdmin::invite_later() {
  has_guest_ = false;
  machines_.later(draw_elections(random_, machines_.settings(), 1), [this] {
    if (is_healed_) return;
    invite([this](std::optional<Guest> invited) {
      if (!invited) return invite_later();
      has_guest_ = true;
      machines_.later(draw_elections(random_, machines_.settings(), 3),
                      [this, guest = *invited] { withdraw(guest, 0, [this] { invite_later(); }); });
    });
  });
}

void UserAdmin::withdraw(const Guest& guest, uint64_t avoided, const std::function<void()>& then) {
  HttpCall call{.method = "DELETE", .target = user_path(*guest.credential)};
  if (guest.withdrawal == Guest::Withdrawal::kRevokeToken) {
    call.target += "/tokens/" + guest.token_id;
  } else if (guest.withdrawal == Guest::Withdrawal::kRemoveGrants) {
    call.method = "PUT";
    call.body = R"({"grants":[]})";
  }
  const uint64_t node = any_node(avoided);
  ask(node, std::move(call), [this, guest, avoided, node, then](const client::Response* response) {
    // 404: an earlier attempt has succeeded, and nobody knows which nodes have confirmed it.
    if (response == nullptr || (response->status >= 300 && response->status != 404)) {
      return machines_.later(machines_.settings().heartbeat_ns,
                             [this, guest, avoided, then] { withdraw(guest, avoided, then); });
    }
    if (response->status != 404) note_confirmations(*guest.credential, node, *response);
    withdrawn_.push_back(guest.credential);
    if (is_healed_) require_refusal_everywhere(*guest.credential);
    then();
  });
}

void UserAdmin::note_confirmations(Credential& credential, uint64_t node,
                                   const client::Response& response) {
  if (!machines_.node(node).serves()) return;
  const std::string unconfirmed =
      ", " + std::string(response.field("Multiraft-Unconfirmed-Nodes")) + ",";
  // The response does not name nodes that were removed from the cluster.
  const auto view = machines_.node(node).controller().view();
  for (const registry::NodeRecord& each : view->nodes()) {
    if (unconfirmed.find(", " + to_string(each.id) + ",") == std::string::npos) {
      require_refusal(credential, each.id.value, machines_.now());
    } else {
      MR_COVERAGE("sim: a node does not confirm a withdrawal");
    }
  }
}

void UserAdmin::healed() {
  is_healed_ = true;
  for (Credential* const credential : withdrawn_) require_refusal_everywhere(*credential);
}

void UserAdmin::require_refusal_everywhere(Credential& credential) {
  const auto view = operators_.view();
  for (const registry::NodeRecord& each : view->nodes()) {
    require_refusal(credential, each.id.value, machines_.now() + kHearingNs);
  }
}

void UserAdmin::require_refusal(Credential& credential, uint64_t node, env::MonotonicTime from) {
  env::MonotonicTime& earliest = credential.refused_from.try_emplace(node, from).first->second;
  earliest = std::min(earliest, from);
}

}  // namespace multiraft::sim
