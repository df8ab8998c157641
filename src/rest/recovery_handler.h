#pragma once
// Backups of groups, and the way back.

#include <functional>
#include <string_view>

#include "api/query.h"
#include "api/routes.h"
#include "http/connection_set.h"
#include "service/administration.h"

namespace multiraft::rest {

/// One per worker, on its thread.
class RecoveryHandler {
 public:
  /// Answers with an error; what is on another node is redirected there.
  using Fail = std::function<void(http::Exchange&, const service::Error&, NodeId leader)>;

  RecoveryHandler(service::Service& service, Fail fail)
      : service_(service), admin_(service.administration()), fail_(std::move(fail)) {}

  /// A piece of a backup is one command.
  static bool takes_command(const api::Route& route, http::Method method) {
    return route.resource == api::Resource::kV1Load && method == http::Method::kPost;
  }

  void backup(http::ExchangePtr exchange, const api::Route& route);
  void load(http::ExchangePtr exchange, const api::Route& route, std::string_view body);
  void recover(http::ExchangePtr exchange, const api::Query& query, std::string_view body);
  void rebuild_registry(http::ExchangePtr exchange, std::string_view body);

 private:
  void fail(http::Exchange& exchange, const service::Error& error, NodeId leader) const;

  service::Service& service_;
  service::Administration& admin_;
  const Fail fail_;
};

}  // namespace multiraft::rest
