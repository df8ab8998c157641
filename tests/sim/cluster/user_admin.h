#pragma once
// The admin of a cluster with users. Over HTTP, it creates some permanent users, and then keeps
// inviting guests and withdrawing their access. It notes in each Credential from when each node
// must refuse it (docs/adr/0060-access-on-a-node-that-is-behind.md).

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "http_clients.h"
#include "operators.h"

namespace multiraft::sim {

class UserAdmin {
 public:
  struct Guest {
    enum class Withdrawal : uint8_t { kRevokeToken, kRemoveUser, kRemoveGrants };
    Credential* credential = nullptr;
    std::string token_id{};
    Withdrawal withdrawal = Withdrawal::kRevokeToken;
  };

  UserAdmin(Machines& machines, Operators& operators, HttpClients& clients);

  /// Creates the permanent users in a healthy cluster, and lets time pass until every node serves
  /// them. Then the invitations begin. Does nothing in a seed without users.
  void begin();
  /// The faults have ended, so every node will soon hear of all withdrawals. Ends the invitations.
  void healed();
  bool idle() const { return requests_ == 0 && !has_guest_; }
  /// Lets time pass until every node has served the permanent users, which must not take long.
  void await_service();

  /// Creates a user with a token. `then` gets nullopt if a step has failed.
  void invite(std::function<void(std::optional<Guest>)> then);
  /// Retries until the access is withdrawn, through nodes other than `avoided`.
  void withdraw(const Guest& guest, uint64_t avoided, const std::function<void()>& then);
  /// The node must refuse the credential from this time on, if it need not do so earlier.
  static void require_refusal(Credential& credential, uint64_t node, env::MonotonicTime from);

 private:
  using Then = std::function<void(const client::Response*)>;

  /// `then` gets null if there is no response.
  void ask(uint64_t node, HttpCall call, Then then);
  uint64_t any_node(uint64_t avoided);
  void create(Credential wanted, std::function<void(std::optional<Guest>)> then);
  void invite_later();
  void note_confirmations(Credential& credential, uint64_t node, const client::Response& response);
  void require_refusal_everywhere(Credential& credential);

  Machines& machines_;
  Operators& operators_;
  HttpClients& clients_;
  Prng random_;
  std::vector<const Credential*> permanent_;
  std::vector<Credential*> withdrawn_;
  uint64_t guests_ = 0;
  uint64_t requests_ = 0;  ///< In progress.
  bool has_guest_ = false;
  bool is_healed_ = false;
};

}  // namespace multiraft::sim
