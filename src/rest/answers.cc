#include "rest/answers.h"

#include <algorithm>

#include "base/coverage.h"
#include "rest/access/gate.h"
#include "rest/handlers.h"
#include "rest/redirect.h"

namespace multiraft::rest {

void send_text(http::Exchange& exchange, std::string_view type, std::string text) {
  fill_text(exchange, type, std::move(text));
  exchange.finish();
}

void send_json(http::Exchange& exchange, std::string text) {
  // The client of a change must get its result, which is small.
  if (text.size() < kChargedBytesMin || !is_safe(exchange.method)) {
    return send_text(exchange, kJsonType, std::move(text));
  }
  fill_charged_text(exchange, kJsonType, text);
  exchange.finish();
}

void send_no_content(http::Exchange& exchange) {
  exchange.response.status = 204;
  exchange.finish();
}

void send_problem(http::Exchange& exchange, const api::Problem& problem) {
  fill_problem(exchange, problem);
  exchange.finish();
}

void send_problem(http::Exchange& exchange, std::string wrong) {
  send_problem(exchange, api::bad_request(std::move(wrong)));
}

void fill_error(http::Exchange& exchange, const service::Error& error, NodeId leader) {
  const bool is_elsewhere = error.code == StatusCode::kWrongNode;
  if (is_elsewhere && !leader && error.leader) {
    leader = error.leader;
    exchange.response.add_header("Multiraft-Leader", leader.value);
  }
  api::Problem problem = api::status_problem(error, leader, is_safe(exchange.method));
  if (!is_elsewhere) return fill_problem(exchange, problem);
  // Requests for a key are forwarded, unless the sender wants to know the location.
  if (context_of(exchange).options.redirect ||
      state_of(exchange).route->family.subject == Subject::kKeyspace) {
    std::string location =
        redirect_location(error.members, exchange.target, exchange.host, exchange.local_address());
    if (!location.empty()) {
      if (exchange.peer().is_tls) location.replace(0, location.find(':'), "https");
      exchange.response.add_header("Location", location);
      problem.status = 307;
    }
  }
  fill_problem(exchange, problem);
}

void send_error(http::Exchange& exchange, const service::Error& error, NodeId leader) {
  fill_error(exchange, error, leader);
  exchange.finish();
}

void add_time(http::Exchange& exchange) {
  exchange.response.add_header("Multiraft-Time", context_of(exchange).router.time_for_retries_ms());
}

bool hold_bytes(http::Exchange& exchange, size_t bytes) {
  if (exchange.hold(bytes)) return true;
  MR_COVERAGE("write refused for the bytes that wait");
  send_problem(exchange, api::overloaded("the memory for requests and responses is full: "
                                         "retry in a moment, and send fewer requests at once"));
  return false;
}

void forward_request(http::ExchangePtr exchange, const service::Error& error) {
  const Context& context = context_of(*exchange);
  keyspace::Peers& peers = context.router.peers();
  const bool is_secure = context.options.security != nullptr;
  std::vector<service::MemberAddress> members = error.members;
  std::stable_partition(members.begin(), members.end(),
                        [&peers](const auto& each) { return !peers.is_silent(each.node); });
  std::vector<std::string> servers;
  for (const service::MemberAddress& member : members) {
    // The client of a secure node has not asked for this, and its Host may be that of a proxy.
    const std::string host = is_secure ? peers.host_of(member.node) : exchange->host;
    std::string url =
        redirect_location({member}, exchange->target, host, exchange->local_address());
    if (!url.empty()) servers.push_back(std::move(url));
  }
  const std::shared_ptr<client::Request> request = state_of(*exchange).forward;
  if (is_secure) name_sender(*exchange, *request);
  context.forwarder.forwards.add();
  admission::Account account = *state_of(*exchange).account;
  auto done = [is_secure,
               exchange = std::move(exchange)](const Result<client::Response>& response) {
    if (exchange->is_abandoned()) return;
    if (is_secure && response && response->status == 307) {
      // The client would follow without its credentials.
      pass_on(*exchange,
              Status(StatusCode::kUnavailable, "it no longer leads or has the group; try again"));
    } else {
      pass_on(*exchange, response);
    }
    exchange->finish();
  };
  context.forwarder.ask(std::move(account), std::move(servers), request, std::move(done));
}

bool forward_if_elsewhere(http::ExchangePtr& exchange, const service::Error& error) {
  if (error.code != StatusCode::kWrongNode || !state_of(*exchange).forward) return false;
  forward_request(std::move(exchange), error);
  return true;
}

}  // namespace multiraft::rest
