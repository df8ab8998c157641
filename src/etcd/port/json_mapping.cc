#include "etcd/port/json_mapping.h"

#include <google/protobuf/descriptor.h>
#include <google/protobuf/io/zero_copy_stream_impl_lite.h>
#include <google/protobuf/util/json_util.h>
#include <google/protobuf/util/type_resolver.h>
#include <google/protobuf/util/type_resolver_util.h>

#include <algorithm>
#include <boost/json/monotonic_resource.hpp>
#include <boost/json/parse.hpp>
#include <map>

#include "etcd/api/auth.pb.h"
#include "etcd/api/cluster.pb.h"
#include "etcd/api/election.pb.h"
#include "etcd/api/lock.pb.h"
#include "etcd/api/rpc.pb.h"
#include "grpc/served_call.h"
#include "http/message.h"

namespace multiraft::etcd {
namespace {

namespace protobuf = google::protobuf;

constexpr std::string_view kJsonSpace = " \t\r\n";
constexpr size_t kJsonRequestsMax = 1024;
constexpr size_t kJsonErrorBytesMax = 200;
constexpr size_t kJsonDepthMax = 256;

struct PathAndMethod {
  std::string_view path;
  std::string_view method;
};

constexpr PathAndMethod kJsonPaths[] = {
    {"kv/range", "Range"},
    {"kv/put", "Put"},
    {"kv/deleterange", "DeleteRange"},
    {"kv/txn", "Txn"},
    {"kv/compaction", "Compact"},
    {"watch", "Watch"},
    {"lease/grant", "LeaseGrant"},
    {"lease/revoke", "LeaseRevoke"},
    {"kv/lease/revoke", "LeaseRevoke"},
    {"lease/keepalive", "LeaseKeepAlive"},
    {"lease/timetolive", "LeaseTimeToLive"},
    {"kv/lease/timetolive", "LeaseTimeToLive"},
    {"lease/leases", "LeaseLeases"},
    {"kv/lease/leases", "LeaseLeases"},
    {"cluster/member/list", "MemberList"},
    {"maintenance/alarm", "Alarm"},
    {"maintenance/status", "Status"},
    {"maintenance/defragment", "Defragment"},
    {"maintenance/hash", "Hash"},
    {"maintenance/hashkv", "HashKV"},
    {"maintenance/snapshot", "Snapshot"},
    {"maintenance/transfer-leadership", "MoveLeader"},
    {"lock/lock", "Lock"},
    {"lock/unlock", "Unlock"},
    {"election/campaign", "Campaign"},
    {"election/proclaim", "Proclaim"},
    {"election/leader", "Leader"},
    {"election/observe", "Observe"},
    {"election/resign", "Resign"},
    {"auth/disable", "AuthDisable"},
    {"auth/status", "AuthStatus"},
    {"auth/authenticate", "Authenticate"},
    {"auth/user/add", "UserAdd"},
    {"auth/user/get", "UserGet"},
    {"auth/user/list", "UserList"},
    {"auth/user/delete", "UserDelete"},
    {"auth/user/changepw", "UserChangePassword"},
    {"auth/user/grant", "UserGrantRole"},
    {"auth/user/revoke", "UserRevokeRole"},
    {"auth/role/add", "RoleAdd"},
    {"auth/role/get", "RoleGet"},
    {"auth/role/list", "RoleList"},
    {"auth/role/delete", "RoleDelete"},
    {"auth/role/grant", "RoleGrantPermission"},
    {"auth/role/revoke", "RoleRevokePermission"},
};

/// Calls of etcd that stores do not have.
constexpr std::string_view kUnimplementedJsonPaths[] = {
    "cluster/member/add",     "cluster/member/remove", "cluster/member/update",
    "cluster/member/promote", "maintenance/downgrade", "auth/enable",
};

using MethodsByPath = std::map<std::string_view, const protobuf::MethodDescriptor*>;

MethodsByPath find_methods() {
  MethodsByPath methods;
  // One message of each file that has services.
  for (const protobuf::Descriptor* message :
       {etcdserverpb::RangeRequest::descriptor(), etcdserverpb::StatusRequest::descriptor(),
        etcdserverpb::AuthStatusRequest::descriptor(), v3lockpb::LockRequest::descriptor(),
        v3electionpb::CampaignRequest::descriptor()}) {
    for (int i = 0; i < message->file()->service_count(); ++i) {
      for (const PathAndMethod& row : kJsonPaths) {
        const auto* method = message->file()->service(i)->FindMethodByName(std::string(row.method));
        if (method != nullptr) methods.emplace(row.path, method);
      }
    }
  }
  return methods;
}

protobuf::util::TypeResolver* type_resolver() {
  static protobuf::util::TypeResolver* const kResolver =
      protobuf::util::NewTypeResolverForDescriptorPool("",
                                                       protobuf::DescriptorPool::generated_pool());
  return kResolver;
}

/// The size of the object at the start of `text`; all of it if that does not end.
size_t json_object_bytes(std::string_view text) {
  size_t depth = 0;
  bool is_in_string = false;
  for (size_t i = 0; i < text.size(); ++i) {
    if (is_in_string) {
      is_in_string = text[i] != '"';
      if (text[i] == '\\') ++i;
    } else if (text[i] == '"') {
      is_in_string = true;
    } else if (text[i] == '{') {
      ++depth;
    } else if (text[i] == '}' && --depth == 0) {
      return i + 1;
    }
  }
  return text.size();
}

/// Only names are checked, because protobuf keeps unknown numbers.
bool is_enum(const protobuf::EnumDescriptor& type, const boost::json::value& value) {
  if (const boost::json::array* list = value.if_array()) {
    return std::ranges::all_of(*list, [&](const auto& item) { return is_enum(type, item); });
  }
  if (!value.is_string()) return true;
  const std::string name(value.get_string());
  for (int i = 0; i < type.value_count(); ++i) {
    if (name == type.value(i)->name() || name == std::to_string(type.value(i)->number()))
      return true;
  }
  return false;
}

/// `value` is a message of this type, or a list of them.
Status check_enums(const protobuf::Descriptor& type, const boost::json::value& value) {
  if (const boost::json::array* list = value.if_array()) {
    for (const boost::json::value& item : *list) MR_RETURN_IF_ERROR(check_enums(type, item));
  }
  const boost::json::object* const object = value.if_object();
  for (int i = 0; object != nullptr && i < type.field_count(); ++i) {
    const protobuf::FieldDescriptor& field = *type.field(i);
    for (const auto& member : *object) {
      const std::string_view name = member.key();
      if (name != field.name() && name != field.json_name()) continue;
      if (field.message_type() != nullptr) {
        MR_RETURN_IF_ERROR(check_enums(*field.message_type(), member.value()));
      } else if (field.enum_type() != nullptr && !is_enum(*field.enum_type(), member.value())) {
        return {StatusCode::kInvalidArgument,
                "the field " + std::string(name) + " has an unknown value; check its spelling"};
      }
    }
  }
  return Status::ok();
}

Status append_json_request(const protobuf::Descriptor& type, std::string_view json,
                           std::string& to) {
  if (!json.starts_with('{'))
    return {StatusCode::kInvalidArgument, "a request must be a JSON object"};
  std::string message;
  const auto convert = [&](bool ignores_unknown_fields) {
    protobuf::util::JsonParseOptions options;
    options.ignore_unknown_fields = ignores_unknown_fields;
    message.clear();
    return protobuf::util::JsonToBinaryString(type_resolver(), "/" + type.full_name(),
                                              {json.data(), json.size()}, &message, options);
  };
  // Unknown fields are ignored, as in etcd. But the option also ignores a misspelled value of an
  // enum, and only the text of an error tells the two apart. That text differs between versions of
  // protobuf, so enums are checked here whenever the option is needed.
  auto status = convert(false);
  // The check builds a tree of all values, so their number limits its memory.
  constexpr ptrdiff_t kCheckedValuesMax = 1'600'000;
  if (!status.ok() && std::ranges::count(json, ',') < kCheckedValuesMax) {
    boost::json::monotonic_resource memory;
    boost::json::parse_options limits;
    limits.max_depth = kJsonDepthMax;
    boost::system::error_code error;
    const boost::json::value parsed = boost::json::parse(json, error, &memory, limits);
    if (!error) {
      MR_RETURN_IF_ERROR(check_enums(type, parsed));
      status = convert(true);
    }
  }
  if (!status.ok()) {
    return {StatusCode::kInvalidArgument,
            std::string(status.message()).substr(0, kJsonErrorBytesMax)};
  }
  grpc::append_prefix(message.size(), to);
  to.append(message);
  return Status::ok();
}

/// A message that ends early when it is abandoned.
class AbandonableInput final : public protobuf::io::ZeroCopyInputStream {
 public:
  AbandonableInput(std::string_view message, const std::atomic<bool>& is_abandoned)
      : input_(message.data(), static_cast<int>(message.size()), kBlockBytes),
        is_abandoned_(is_abandoned) {}

  bool Next(const void** data, int* size) override {
    return !is_abandoned_ && input_.Next(data, size);
  }
  void BackUp(int count) override { input_.BackUp(count); }
  bool Skip(int count) override { return input_.Skip(count); }
  int64_t ByteCount() const override { return input_.ByteCount(); }

 private:
  static constexpr int kBlockBytes = 1 << 20;
  protobuf::io::ArrayInputStream input_;
  const std::atomic<bool>& is_abandoned_;
};

}  // namespace

Result<JsonRoute> JsonRoute::find(std::string_view path) {
  static const MethodsByPath kMethods = find_methods();
  for (const std::string_view prefix : {"/v3/", "/v3beta/", "/v3alpha/"}) {
    if (!path.starts_with(prefix)) continue;
    const std::string_view rest = path.substr(prefix.size());
    if (const auto found = kMethods.find(rest); found != kMethods.end()) {
      return JsonRoute(*found->second);
    }
    if (std::count(std::begin(kUnimplementedJsonPaths), std::end(kUnimplementedJsonPaths), rest)) {
      return Status(StatusCode::kUnsupported, "this store does not implement " + std::string(path));
    }
  }
  return Status(StatusCode::kNotFound, "Not Found");
}

std::string JsonRoute::grpc_method() const {
  constexpr std::string_view kOwnPackage = "multiraft.";
  return "/" + method_->service()->full_name().substr(kOwnPackage.size()) + "/" + method_->name();
}

bool JsonRoute::has_answer_stream() const { return method_->server_streaming(); }

const protobuf::Descriptor& JsonRoute::answer_type() const { return *method_->output_type(); }

Result<std::string> JsonRoute::requests_of(std::string_view body) const {
  std::string requests;
  size_t count = 0;
  while (body.find_first_not_of(kJsonSpace) != std::string_view::npos) {
    if (++count > (method_->client_streaming() ? kJsonRequestsMax : 1)) {
      return Status(StatusCode::kInvalidArgument, "the body has too many requests");
    }
    body.remove_prefix(body.find_first_not_of(kJsonSpace));
    const std::string_view object = body.substr(0, json_object_bytes(body));
    MR_RETURN_IF_ERROR(append_json_request(*method_->input_type(), object, requests));
    body.remove_prefix(object.size());
  }
  if (count == 0) grpc::append_prefix(0, requests);
  return requests;
}

Result<std::string> JsonRoute::answer_of(std::string_view message,
                                         const std::atomic<bool>& is_abandoned) const {
  return json_of(answer_type(), message, is_abandoned);
}

Result<std::string> json_of(const protobuf::Descriptor& type, std::string_view message,
                            const std::atomic<bool>& is_abandoned) {
  protobuf::util::JsonPrintOptions options;
  options.preserve_proto_field_names = true;
  std::string json;
  AbandonableInput input(message, is_abandoned);
  protobuf::io::StringOutputStream output(&json);
  const auto status = protobuf::util::BinaryToJsonStream(type_resolver(), "/" + type.full_name(),
                                                         &input, &output, options);
  if (is_abandoned) return Status(StatusCode::kUnavailable, "the client has disconnected");
  if (!status.ok()) return Status(StatusCode::kInvalidArgument, std::string(status.message()));
  return json;
}

uint16_t http_status_of(grpc::Code code) {
  using grpc::Code;
  switch (code) {
    case Code::kOk:
      return 200;
    case Code::kInvalidArgument:
    case Code::kFailedPrecondition:
    case Code::kOutOfRange:
      return 400;
    case Code::kUnauthenticated:
      return 401;
    case Code::kPermissionDenied:
      return 403;
    case Code::kNotFound:
      return 404;
    case Code::kCancelled:
      return 408;
    case Code::kAlreadyExists:
    case Code::kAborted:
      return 409;
    case Code::kResourceExhausted:
      return 429;
    case Code::kUnimplemented:
      return 501;
    case Code::kUnavailable:
      return 503;
    case Code::kDeadlineExceeded:
      return 504;
    case Code::kUnknown:
    case Code::kInternal:
    case Code::kDataLoss:
      break;
  }
  return 500;
}

/// Texts may quote what a client has sent, which need not be UTF-8.
std::string json_string(std::string_view text) {
  std::string json = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') json.push_back('\\');
    json.push_back(c >= ' ' && c <= '~' ? c : c == '\n' ? ' ' : '?');
  }
  return json + "\"";
}

std::string json_error(grpc::Code code, std::string_view text) {
  const std::string quoted = json_string(text);
  return R"({"error":)" + quoted + R"(,"code":)" + std::to_string(static_cast<int>(code)) +
         R"(,"message":)" + quoted + "}";
}

std::string json_stream_error(grpc::Code code, std::string_view text) {
  const uint16_t status = http_status_of(code);
  return R"({"error":{"grpc_code":)" + std::to_string(static_cast<int>(code)) + R"(,"http_code":)" +
         std::to_string(status) + R"(,"message":)" + json_string(text) + R"(,"http_status":)" +
         json_string(http::reason_phrase(status)) + "}}";
}

}  // namespace multiraft::etcd
