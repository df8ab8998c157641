#pragma once
// Handles requests that change the cluster: groups, members, nodes, and the resulting
// operations.

#include <functional>
#include <string>
#include <string_view>

#include "api/query.h"
#include "api/routes.h"
#include "http/connection_set.h"
#include "service/administration.h"

namespace multiraft::rest {

/// One per worker, used on its thread.
class AdminHandler {
 public:
  /// Answers with an error, or redirects to another node.
  using Fail = std::function<void(http::Exchange&, const service::Error&, NodeId leader)>;

  AdminHandler(service::Service& service, Fail fail)
      : service_(service), admin_(service.administration()), fail_(std::move(fail)) {}

  /// True for requests that create groups, because there may be many.
  static bool takes_long_body(const api::Route& route, http::Method method) {
    return route.resource == api::Resource::kV1Groups && method == http::Method::kPost;
  }

  void create_groups(http::ExchangePtr exchange, const api::Query& query, std::string_view body);
  void delete_group(http::ExchangePtr exchange, const api::Route& route, const api::Query& query);
  /// PUT: sets all members. POST: adds one.
  void change_members(http::ExchangePtr exchange, const api::Route& route, const api::Query& query,
                      std::string_view body);
  /// PATCH: changes the role. DELETE: removes the member.
  void change_member(http::ExchangePtr exchange, const api::Route& route, const api::Query& query,
                     std::string_view body);
  void take_snapshot(http::ExchangePtr exchange, const api::Route& route);
  /// GET: describes the node. DELETE: removes it from the cluster.
  void node(http::ExchangePtr exchange, const api::Route& route, const api::Query& query);
  void drain(http::ExchangePtr exchange, const api::Route& route, const api::Query& query);
  void list_operations(http::ExchangePtr exchange, const api::Query& query);
  /// DELETE cancels the operation.
  void operation(http::ExchangePtr exchange, const api::Route& route, const api::Query& query);

  // -- Placement (placement_handlers.cc).
  /// PUT pauses or resumes it.
  void placement_status(http::ExchangePtr exchange, const api::Query& query, std::string_view body);
  void list_rules(http::ExchangePtr exchange);
  /// GET, PUT or DELETE.
  void rule(http::ExchangePtr exchange, const api::Route& route, const api::Query& query,
            std::string_view body);
  void move_replica(http::ExchangePtr exchange, const api::Route& route, const api::Query& query,
                    std::string_view body);
  void merge_ranges(http::ExchangePtr exchange, const api::Route& route, const api::Query& query);
  /// Answers with `object`, the JSON of a range, and adds what placement says about the range.
  void explain_range(http::ExchangePtr exchange, GroupId range, std::string object);

 private:
  static std::string take_options(const api::Query& query, service::ChangeOptions& options);
  /// Answers that the request is wrong.
  static void refuse(http::Exchange& exchange, std::string wrong);
  /// Parses a number from the path. If that fails, answers 404 with this reason.
  bool take_id(http::Exchange& exchange, std::string_view text, std::string_view reason,
               uint64_t& id) const;
  /// Starts a change. If it ends in time `then` answers; otherwise the answer is 202.
  void change(http::ExchangePtr exchange, const api::Query& query, service::Change change,
              Callback<void(http::ExchangePtr, const service::ChangeAnswer&)> then);
  void change_place(http::ExchangePtr exchange, const api::Query& query, GroupId group,
                    service::MemberPlace member);
  void answer_members(http::ExchangePtr exchange, GroupId group);
  void show_rule(http::ExchangePtr exchange, std::string id);
  void show_operation(http::ExchangePtr exchange, service::OperationId id, int64_t wait_ns);
  void fail(http::Exchange& exchange, const service::Error& error) const;

  service::Service& service_;
  service::Administration& admin_;
  const Fail fail_;
};

}  // namespace multiraft::rest
