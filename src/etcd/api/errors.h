#pragma once
// The errors of the etcd v3 API. Clients compare etcd's own texts, so those never change.

#include <cstdint>
#include <string_view>

namespace multiraft::etcd_api {

/// gRPC's status codes, with its numbers.
enum class Code : uint8_t {
  kOk = 0,
  kUnknown = 2,
  kInvalidArgument = 3,
  kNotFound = 5,
  kResourceExhausted = 8,
  kFailedPrecondition = 9,
  kOutOfRange = 11,
  kUnimplemented = 12,
  kInternal = 13,
  kUnavailable = 14,
  kDataLoss = 15,
};

/// One of the constants below, or no error.
struct Error {
  Code code = Code::kOk;
  std::string_view text{};

  /// True if there is an error.
  explicit constexpr operator bool() const { return code != Code::kOk; }
  friend bool operator==(const Error&, const Error&) = default;
};

inline constexpr Error kEmptyKey{Code::kInvalidArgument, "etcdserver: key is not provided"};
inline constexpr Error kKeyNotFound{Code::kInvalidArgument, "etcdserver: key not found"};
inline constexpr Error kValueProvided{Code::kInvalidArgument, "etcdserver: value is provided"};
inline constexpr Error kLeaseProvided{Code::kInvalidArgument, "etcdserver: lease is provided"};
inline constexpr Error kDuplicateKey{Code::kInvalidArgument,
                                     "etcdserver: duplicate key given in txn request"};
inline constexpr Error kTooManyOperations{Code::kInvalidArgument,
                                          "etcdserver: too many operations in txn request"};
inline constexpr Error kInvalidSort{Code::kInvalidArgument, "etcdserver: invalid sort option"};
inline constexpr Error kRequestTooLarge{Code::kInvalidArgument, "etcdserver: request is too large"};
inline constexpr Error kCompacted{Code::kOutOfRange,
                                  "etcdserver: mvcc: required revision has been compacted"};
inline constexpr Error kFutureRevision{Code::kOutOfRange,
                                       "etcdserver: mvcc: required revision is a future revision"};
inline constexpr Error kNoSpace{Code::kResourceExhausted,
                                "etcdserver: mvcc: database space exceeded"};
inline constexpr Error kTooManyRequests{Code::kResourceExhausted, "etcdserver: too many requests"};

inline constexpr Error kLeaseNotFound{Code::kNotFound, "etcdserver: requested lease not found"};
inline constexpr Error kLeaseExists{Code::kFailedPrecondition, "etcdserver: lease already exists"};
inline constexpr Error kLeaseTtlTooLarge{Code::kOutOfRange, "etcdserver: too large lease TTL"};

inline constexpr Error kAuthNotEnabled{Code::kFailedPrecondition,
                                       "etcdserver: authentication is not enabled"};
inline constexpr Error kUserEmpty{Code::kInvalidArgument, "etcdserver: user name is empty"};
inline constexpr Error kUserExists{Code::kFailedPrecondition,
                                   "etcdserver: user name already exists"};
inline constexpr Error kUserNotFound{Code::kFailedPrecondition, "etcdserver: user name not found"};
inline constexpr Error kRoleEmpty{Code::kInvalidArgument, "etcdserver: role name is empty"};
inline constexpr Error kRoleExists{Code::kFailedPrecondition,
                                   "etcdserver: role name already exists"};
inline constexpr Error kRoleNotFound{Code::kFailedPrecondition, "etcdserver: role name not found"};
inline constexpr Error kRoleNotGranted{Code::kFailedPrecondition,
                                       "etcdserver: role is not granted to the user"};
inline constexpr Error kPermissionNotGiven{Code::kInvalidArgument,
                                           "etcdserver: permission not given"};
inline constexpr Error kPermissionNotGranted{Code::kFailedPrecondition,
                                             "etcdserver: permission is not granted to the role"};

/// Certainly not applied.
inline constexpr Error kNoLeader{Code::kUnavailable, "etcdserver: no leader"};
/// The outcome is unknown.
inline constexpr Error kTimedOut{Code::kUnavailable, "etcdserver: request timed out"};
inline constexpr Error kStopped{Code::kUnavailable, "etcdserver: server stopped"};
inline constexpr Error kNotLeader{Code::kFailedPrecondition, "etcdserver: not leader"};
inline constexpr Error kBadTransferee{Code::kFailedPrecondition,
                                      "etcdserver: bad leader transferee"};
inline constexpr Error kElectionNoLeader{Code::kUnknown, "election: no leader"};
inline constexpr Error kElectionNotLeader{Code::kUnknown, "election: not leader"};

// etcd does not have the following.
inline constexpr Error kKeyTooLong{Code::kInvalidArgument,
                                   "etcdserver: key is too long: use at most 4000 bytes"};
inline constexpr Error kNameTooLong{Code::kInvalidArgument,
                                    "etcdserver: name is too long: use at most 4000 bytes"};
inline constexpr Error kTooManyKeys{
    Code::kInvalidArgument,
    "etcdserver: request compares or changes too many keys: divide it into smaller ranges"};
inline constexpr Error kAnswerTooLarge{
    Code::kResourceExhausted, "etcdserver: response is too large: read in pages, with a limit"};
inline constexpr Error kNoAnswerMemory{
    Code::kUnavailable,
    "etcdserver: this node is building too many large responses: try again, or read in pages"};
inline constexpr Error kAppliedWithoutAnswer{
    Code::kUnknown, "etcdserver: request was applied, but its response is too large or unreadable"};
inline constexpr Error kTooManyLeases{Code::kResourceExhausted,
                                      "etcdserver: too many leases: revoke some, or share them"};
inline constexpr Error kLeaseFull{Code::kResourceExhausted,
                                  "etcdserver: lease has too many keys: use another lease"};
inline constexpr Error kTooManyUsers{
    Code::kResourceExhausted, "etcdserver: too many users, roles or permissions: delete some"};
inline constexpr Error kMalformed{Code::kInternal, "etcdserver: request does not parse"};
inline constexpr Error kDamaged{
    Code::kDataLoss, "etcdserver: a row of this store does not decode: restore it from a backup"};

}  // namespace multiraft::etcd_api
