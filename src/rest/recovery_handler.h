#pragma once
// Backups of groups, and the way back.

#include <functional>
#include <string_view>

#include "http/connection_set.h"
#include "rest/forwarder.h"
#include "rest/routes/route.h"
#include "service/administration.h"

namespace multiraft::rest {

/// One per worker, on its thread.
class RecoveryHandler {
 public:
  /// Answers with an error; what is on another node is redirected there.
  using Fail = std::function<void(http::Exchange&, const service::Error&, NodeId leader)>;

  RecoveryHandler(service::Service& service, Forwarder& forwarder, Fail fail)
      : service_(service),
        admin_(service.administration()),
        forwarder_(forwarder),
        fail_(std::move(fail)) {}

  void backup(Call& call);
  void load(Call& call);
  void recover(Call& call);
  void rebuild_registry(Call& call);

 private:
  void fail(http::Exchange& exchange, const service::Error& error, NodeId leader) const;

  service::Service& service_;
  service::Administration& admin_;
  Forwarder& forwarder_;
  const Fail fail_;
};

}  // namespace multiraft::rest
