#include "etcd/mvcc/receipt.h"

#include <string>

namespace multiraft::mvcc {
namespace {

using Decoder = std::optional<Answer> (*)(std::string_view);

template <class Response>
std::optional<Answer> decode_as(std::string_view bytes) {
  Answer answer;
  Response& response = answer.begin<Response>(0);
  if (!response.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return std::nullopt;
  // Parsing has replaced the header.
  answer.header = response.mutable_header();
  return answer;
}

Decoder decoder_of(Kind kind) {
  if (kind == Kind::kPut) return decode_as<etcdserverpb::PutResponse>;
  if (kind == Kind::kDeleteRange) return decode_as<etcdserverpb::DeleteRangeResponse>;
  if (kind == Kind::kTxn) return decode_as<etcdserverpb::TxnResponse>;
  if (kind == Kind::kLeaseGrant) return decode_as<etcdserverpb::LeaseGrantResponse>;
  if (kind == Kind::kLeaseRevoke) return decode_as<etcdserverpb::LeaseRevokeResponse>;
  return nullptr;
}

}  // namespace

SharedBytes encode_receipt(Kind kind, const google::protobuf::Message& response) {
  if (decoder_of(kind) == nullptr) return {};
  std::string receipt(1, static_cast<char>(kind));
  response.AppendToString(&receipt);
  return SharedBytes::copy_of(receipt);
}

std::optional<Answer> decode_receipt(std::string_view receipt) {
  const Decoder decode = receipt.empty() ? nullptr : decoder_of(static_cast<Kind>(receipt.front()));
  if (decode == nullptr) return std::nullopt;
  return decode(receipt.substr(1));
}

}  // namespace multiraft::mvcc
