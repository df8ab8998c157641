// The commands that revoke certificates.

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>

#include <algorithm>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/limits.h"
#include "base/returned_rights.h"
#include "cli/input.h"
#include "cli/revocation_notes.h"
#include "cli/session.h"
#include "client/api/access.h"
#include "client/api/cluster.h"
#include "client/endpoint.h"
#include "security/trust_records.h"

namespace multiraft::cli {
namespace {

client_api::Call<responses::Revocations> await_confirmations() {
  return client_api::list_revocations().with_parameter("confirm", "true");
}

/// A node that is behind refuses users, but its Raft port stays open so that it can catch up.
/// Time therefore ends the access of clients, but not that of a node's key.
enum class Withdrawn : uint8_t { kOnlyClients, kMaybeNodeKey };

/// Empty if the node does not tell, for example because the caller has just lost its access.
std::optional<UnconfirmedNodes> ask_for_confirmations(client::Client& client) {
  const auto reply = client_api::send(client, await_confirmations().once());
  if (!reply) return std::nullopt;
  return UnconfirmedNodes::of(reply.response());
}

Exit report_unconfirmed(Session& session, const UnconfirmedNodes& nodes, Withdrawn withdrawn) {
  if (nodes.list.empty()) return Exit::kOk;
  std::string text =
      "the change is committed, but these nodes have not confirmed it: " + nodes.list + ". ";
  if (nodes.seconds_max == 0U) {
    text += "They refuse all users until they have caught up";
  } else if (nodes.seconds_max) {
    text += "They may still accept what was withdrawn for up to " +
            std::to_string(*nodes.seconds_max) + " more seconds";
  } else {
    text +=
        "They may still accept what was withdrawn until they are stopped or reach the other nodes "
        "again";
  }
  if (withdrawn == Withdrawn::kMaybeNodeKey) {
    text +=
        ". Their Raft ports accept a revoked node key for as long as they lack its revocation, so "
        "if such a key has leaked, stop them. A stopped node is named until it returns, or until "
        "about 30 seconds after its removal";
  } else if (nodes.seconds_max == 0U) {
    session.complain(text);
    return Exit::kOk;
  }
  return session.fail(Exit::kUnhealthy,
                      text + ". To check again, run multiraftctl security confirm");
}

UnconfirmedNodes without_node(UnconfirmedNodes nodes, const std::string& node) {
  std::vector<std::string> ids = absl::StrSplit(nodes.list, ", ");
  std::erase(ids, node);
  nodes.list = absl::StrJoin(ids, ", ");
  return nodes;
}

Exit conclude_change(Session& session, Exit exit, const std::string& removed_node,
                     Withdrawn withdrawn) {
  UnconfirmedNodes nodes = without_node(session.take_unconfirmed(), removed_node);
  if (exit != Exit::kOk || nodes.list.empty()) return exit;
  if (nodes.seconds_max != 0U) {
    // A node that was merely slow has confirmed by now, or knows that it is behind.
    nodes = without_node(ask_for_confirmations(session.client()).value_or(nodes), removed_node);
  }
  return report_unconfirmed(session, nodes, withdrawn);
}

/// Only the first certificate of a file is meant, because the others are its CAs.
Result<security::NamedKey> named_key(const Arguments& arguments) {
  const std::string& text = arguments.text("CERTIFICATE");
  if (text.size() == 64 && text.find_first_not_of("0123456789abcdef") == std::string::npos) {
    return security::NamedKey{text, ""};
  }
  const Result<std::string> pem = read_input(text, limits::kMiB, "a certificate file");
  if (!pem) return pem.status();
  auto keys = security::keys_of_certificates(*pem);
  if (!keys) return Status(StatusCode::kInvalidArgument, text + " " + keys.status().message());
  return std::move(keys->front());
}

Exit run_security_revoke(Session& session, const Arguments& arguments) {
  const Result<security::NamedKey> key = named_key(arguments);
  if (!key) return session.refuse_usage(key.status().message());
  const json::object body{{"note", arguments.has("note") ? arguments.text("note") : key->name}};
  const Answer answer = session.call(client_api::revoke_certificate(key->fingerprint, body));
  if (!answer) return answer.exit;
  session.show("revoked " + key->fingerprint + "\n",
               json::object{{"fingerprint", key->fingerprint}});
  // A fingerprint does not tell whose key it is.
  return conclude_change(session, Exit::kOk, {}, Withdrawn::kMaybeNodeKey);
}

Exit run_security_reinstate(Session& session, const Arguments& arguments) {
  const Result<security::NamedKey> key = named_key(arguments);
  if (!key) return session.refuse_usage(key.status().message());
  const Exit exit = session.call(client_api::reinstate_certificate(key->fingerprint)).exit;
  session.take_unconfirmed();  // A node that lacks this change gives nobody too much access.
  return exit;
}

Exit run_security_confirm(Session& session, const Arguments&) {
  const auto answer = session.call(await_confirmations());
  if (!answer) return answer.exit;
  // An unreachable node cannot tell which of the revocations it has.
  return conclude_change(
      session, Exit::kOk, {},
      answer->revocations.empty() ? Withdrawn::kOnlyClients : Withdrawn::kMaybeNodeKey);
}

Exit run_security_revocations(Session& session, const Arguments&) {
  return session.show_rows({{"FINGERPRINT", "fingerprint"}, {"STATE", "state"}, {"NOTE", "note"}},
                           session.call(client_api::list_revocations()), "revocations");
}

bool is_secure(Session& session) {
  const std::string mode = session.peek(client_api::get_identity())->security;
  return mode == "strict" || mode == "permissive";
}

}  // namespace

Exit conclude_withdrawal(Session& session, Exit exit, const std::string& removed_node) {
  return conclude_change(session, exit, removed_node,
                         removed_node.empty() ? Withdrawn::kOnlyClients : Withdrawn::kMaybeNodeKey);
}

bool avoid_removed_node(Session& session, const std::string& node,
                        const client::Response& response) {
  if (response.field("Multiraft-Served-By") != node || !is_secure(session)) return true;
  const auto nodes = session.peek(client_api::list_nodes());
  for (const responses::Node& other : nodes->nodes) {
    if (std::to_string(other.id) == node || other.state == "dead") continue;
    std::string endpoint = other.api_address;
    // An address without a host is on the machine that has responded.
    if (endpoint.starts_with(':')) {
      endpoint.insert(0, response.endpoint.substr(0, response.endpoint.rfind(':')));
    }
    Result<env::Address> address = client::parse_endpoint(endpoint);
    if (!address) continue;
    auto client = session.client_for(std::move(*address), session.options().client);
    if (client_api::send(*client, client_api::get_identity().once())) {
      session.continue_with(std::move(client));
      return true;
    }
  }
  return false;
}

bool explain_certificate_of_removed_node(Session& session, const std::string& node) {
  if (!is_secure(session)) return false;
  const auto table = session.peek(client_api::list_revocations());
  for (const responses::NodeCertificate& keys : table->nodes) {
    if (std::to_string(keys.id) != node) continue;
    if (keys.revoked_on_removal) {
      session.complain("the certificate of node " + node + " will be revoked once it has left");
      return false;
    }
    session.complain(
        "node " + node +
        " keeps its access, because it holds ca.key, it shares its certificate, or the list of "
        "revocations is full. If you no longer trust its machine, run security rotate");
    return true;
  }
  session.complain("node " + node +
                   " may keep its access, because its key is not known. If you no longer trust "
                   "its machine, run security rotate");
  return true;
}

void warn_of_rights_after_recovery(Session& session, const std::vector<uint64_t>& removed) {
  if (session.peek(client_api::get_identity())->security == "off") return;
  session.complain(returned_rights_warning("while the remaining nodes were down or behind"));
  const auto table = session.peek(client_api::list_revocations());
  for (const uint64_t id : removed) {
    const std::string node = "node " + std::to_string(id);
    const bool is_revoked = std::ranges::count(table->revocations, node + " was removed",
                                               &responses::Revocation::note) > 0;
    session.complain(is_revoked ? "the key of " + node + " is revoked, so its machine needs a " +
                                      "new key and certificate to join again"
                                : node + " may keep its access, because it had no key of its " +
                                      "own to revoke. If you no longer trust its machine, run " +
                                      "security rotate");
  }
}

std::vector<Command> revocation_commands() {
  const ArgumentSpec certificate = {"CERTIFICATE",
                                    "a PEM file, or the fingerprint of the certificate's key", true,
                                    Dash::kStandardStream};
  return {
      {"security revoke",
       "Revokes a certificate in the whole cluster, and closes its connections.",
       {certificate},
       {{"note", "TEXT", "shown in the list; by default the certificate's common name"}},
       run_security_revoke,
       kShowsCluster | kChanges},
      {"security revocations",
       "Lists the revoked certificates.",
       {},
       {},
       run_security_revocations,
       kShowsCluster},
      {"security confirm",
       "Exits with status 8 if a node may still accept credentials that were withdrawn.",
       {},
       {},
       run_security_confirm,
       kChangesCluster},
      {"security reinstate",
       "Deletes a revocation, so that the certificate is accepted again.",
       {certificate},
       {},
       run_security_reinstate,
       kChangesCluster},
  };
}

}  // namespace multiraft::cli
