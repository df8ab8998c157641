#pragma once
// Handles requests that change the cluster: groups, members, nodes, and the resulting
// operations.

#include <functional>
#include <string>
#include <string_view>

#include "api/query.h"
#include "http/connection_set.h"
#include "rest/routes/route.h"
#include "security/policy.h"
#include "service/administration.h"

namespace multiraft::rest {

/// One per worker, used on its thread.
class AdminHandler {
 public:
  /// Answers with an error, or redirects to another node.
  using Fail = std::function<void(http::Exchange&, const service::Error&, NodeId leader)>;

  /// `security` is null if that is off.
  AdminHandler(service::Service& service, const security::Policy* security, Fail fail)
      : service_(service),
        admin_(service.administration()),
        security_(security),
        fail_(std::move(fail)) {}

  void create_groups(Call& call);
  void change_store(Call& call);
  void delete_group(Call& call);
  /// PUT: sets all members. POST: adds one.
  void change_members(Call& call);
  /// PATCH: changes the role. DELETE: removes the member.
  void change_member(Call& call);
  void take_snapshot(Call& call);
  void show_node(Call& call);
  void remove_node(Call& call);
  void drain(Call& call);
  void list_operations(Call& call);
  void cancel_operation(Call& call);
  void operation(Call& call);

  // -- Placement (placement_handlers.cc).
  /// PUT pauses or resumes it.
  void placement_status(Call& call);
  void list_rules(Call& call);
  void show_rule(Call& call);
  void put_rule(Call& call);
  void delete_rule(Call& call);
  void move_replica(Call& call);
  void merge_ranges(Call& call);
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
  void answer_group(http::ExchangePtr exchange, GroupId group,
                    std::string (*text_of)(const service::GroupInfo&));
  void show_operation(http::ExchangePtr exchange, service::OperationId id, int64_t wait_ns);
  void fail(http::Exchange& exchange, const service::Error& error) const;

  service::Service& service_;
  service::Administration& admin_;
  const security::Policy* const security_;
  const Fail fail_;
};

}  // namespace multiraft::rest
