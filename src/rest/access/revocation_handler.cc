// The requests below /v1/auth/revocations.

#include <utility>

#include "api/user_json.h"
#include "responses/writer.h"
#include "rest/access/confirmation.h"
#include "rest/handlers.h"

namespace multiraft::rest {
namespace {

void change_revocation(Call& call, service::Change change) {
  call.context.admin.change(call.caller, std::move(change), {},
                            if_ok(std::move(call.exchange), once_confirmed(then_no_content)));
}

std::string key_table_text(const service::KeyTable& table) {
  responses::Revocations out;
  for (const auto* list : {&table.revoked, &table.pending}) {
    for (const service::Revocation& each : *list) {
      out.revocations.push_back(
          {each.fingerprint, each.note, list == &table.pending ? "pending" : "revoked"});
    }
  }
  for (const auto& keys : table.nodes) {
    out.nodes.push_back({keys.node.value,
                         {responses::unless_empty(keys.fingerprints.back())},
                         table.is_revoked_on_removal(keys)});
  }
  return responses::body_text(out);
}

}  // namespace

void list_revocations(Call& call) {
  bool confirms = false;
  if (std::string wrong = call.query.take_flag("confirm", confirms); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  const auto list = [confirms](http::ExchangePtr exchange, const service::CertificateKeys& keys) {
    const auto send = [keys](http::ExchangePtr ready) {
      fill_charged_text(*ready, kJsonType, key_table_text(*keys));
      ready->finish();
    };
    confirms ? await_confirmations(std::move(exchange), send) : send(std::move(exchange));
  };
  call.context.admin.list_revocations(call.caller, if_ok(std::move(call.exchange), list));
}

void revoke_certificate(Call& call) {
  service::Revocation revocation{std::string(call.path.name)};
  std::string wrong = api::parse_revocation_body(call.body, revocation.note);
  if (wrong.empty()) wrong = fault_of(revocation);
  if (!wrong.empty()) return send_problem(*call.exchange, std::move(wrong));
  if (const security::Policy* policy = call.context.options.security) {
    if (const Status allowed = policy->check_revocable(revocation.fingerprint); !allowed) {
      return send_error(*call.exchange, {allowed.code(), allowed.message()});
    }
  }
  change_revocation(call, service::RevokeKey{std::move(revocation)});
}

void reinstate_certificate(Call& call) {
  const service::Revocation revocation{std::string(call.path.name)};
  if (std::string wrong = fault_of(revocation); !wrong.empty()) {
    return send_problem(*call.exchange, std::move(wrong));
  }
  change_revocation(call, service::ReinstateKey{revocation.fingerprint});
}

}  // namespace multiraft::rest
