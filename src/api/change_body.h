#pragma once
// The JSON bodies of requests that change groups and members.

#include <string>
#include <string_view>
#include <vector>

#include "service/administration.h"

namespace multiraft::api {

// All return what is wrong, naming the field, or an empty string. Unknown fields are errors.

/// {"id":7,"members":[1,2,{"id":3,"type":"learner"}]}, or an array of such objects. If there is no
/// id the cluster chooses one. With "etcd":{"port":2379} the group is a store.
struct NewGroupsBody {
  std::vector<service::NewGroup> groups;
  bool is_list = false;
};
std::string parse_new_groups_body(std::string_view text, NewGroupsBody& out);

/// {"etcd":{"quota_bytes":1000000}}
std::string parse_store_change_body(std::string_view text, service::StoreChange& change);

/// [1,2,{"id":3,"type":"learner"}]
std::string parse_members_body(std::string_view text, std::vector<service::MemberPlace>& members);

/// {"type":"learner"}
std::string parse_role_body(std::string_view text, service::Place& place);

/// {"lost":[2,3],"dry_run":true}
std::string parse_recovery_body(std::string_view text, service::RecoveryRequest& request);

/// {"dry_run":true}, or nothing.
std::string parse_rebuild_body(std::string_view text, bool& dry_run);

}  // namespace multiraft::api
