#pragma once
// Writes groups, members and nodes as JSON.

#include <string>
#include <vector>

#include "responses/groups.h"
#include "service/service.h"

namespace multiraft::rest {

/// Appends an item to a text that ends within a JSON list. Drops the item's line feed.
void append_to_list(std::string& text, std::string_view item);
/// Ends that list and its object. `token` is that of the next page; may be empty.
std::string end_page(std::string text, std::string_view token = {});

/// [{"id":1,"addr":":8080","type":"voter","leader":true}, ...]: the original interface. "leader" is
/// only present if it is true.
std::string members_text(const std::vector<service::MemberInfo>& members);
std::string v1_members_text(const std::vector<service::MemberInfo>& members);
/// {"GroupID":2,"IDs":[1,2]}
std::string new_group_text(GroupId group, const std::vector<NodeId>& nodes);
/// {"GroupID":2,"ID":1}
std::string removed_member_text(GroupId group, NodeId node);
/// For /v1. Fields that this node does not know are omitted.
std::string cluster_text(const service::ClusterInfo& cluster, std::string_view security);
std::string group_text(const service::GroupInfo& group);
std::string node_text(const service::NodeInfo& node);
responses::Range range_response(const service::KeyRange& range, const service::GroupInfo& group);
void add_measurements(const service::RangeStats& stats, responses::Range& out);

}  // namespace multiraft::rest
