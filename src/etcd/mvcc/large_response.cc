#include "etcd/mvcc/large_response.h"

#include <algorithm>
#include <utility>

#include "base/assert.h"
#include "etcd/mvcc/state.h"
#include "etcd/mvcc/wire_fields.h"

namespace multiraft::mvcc {

LargeResponse::LargeResponse(const google::protobuf::Message& response, Deferral deferral,
                             size_t piece_bytes)
    : piece_bytes_(piece_bytes) {
  // The lists are in the order of the response, and add_message() takes them from the back.
  std::reverse(deferral.lists.begin(), deferral.lists.end());
  add_message(response, deferral);
  MR_ASSERT(deferral.lists.empty());
  memory_bytes_ += segments_.capacity() * sizeof segments_.front();
}

size_t LargeResponse::piece_bytes_max() const {
  return std::min(size_, piece_bytes_ + unit_bytes_max_);
}

void LargeResponse::add_message(const google::protobuf::Message& message, Deferral& deferral) {
  namespace pb = etcdserverpb;
  using google::protobuf::DynamicCastToGenerated;
  if (const auto* txn = DynamicCastToGenerated<pb::TxnResponse>(&message)) {
    pb::TxnResponse start;
    *start.mutable_header() = txn->header();
    start.set_succeeded(txn->succeeded());
    add_bytes(start.SerializeAsString());
    for (const pb::ResponseOp& operation : txn->responses()) {
      const google::protobuf::Message* inner = &operation.response_range();
      if (operation.has_response_txn()) inner = &operation.response_txn();
      add_nested(pb::TxnResponse::kResponsesFieldNumber, [&] {
        add_nested(operation.response_case(), [&] { add_message(*inner, deferral); });
      });
    }
    return;
  }
  if (deferral.lists.empty() || deferral.lists.back().owner != &message) {
    return add_bytes(message.SerializeAsString());
  }
  // The list of a range follows its header. Any other list is the last field of its message.
  const std::string fields = message.SerializeAsString();
  const auto* range = DynamicCastToGenerated<pb::RangeResponse>(&message);
  const size_t before =
      range ? delimited_field_bytes(range->header().ByteSizeLong()) : fields.size();
  add_bytes(fields.substr(0, before));
  add_list(std::move(deferral.lists.back()));
  deferral.lists.pop_back();
  add_bytes(fields.substr(before));
}

void LargeResponse::add_nested(int number, absl::FunctionRef<void()> add_content) {
  const size_t index = segments_.size();
  const size_t size_before = size_;
  segments_.emplace_back();
  add_content();
  auto& start = std::get<std::string>(segments_[index]);
  append_field_start(number, size_ - size_before, start);
  size_ += start.size();
}

void LargeResponse::add_list(DeferredList list) {
  size_ += list.size.bytes;
  memory_bytes_ += list.memory_bytes;
  unit_bytes_max_ = std::max(unit_bytes_max_, list.size.item_bytes_max);
  segments_.emplace_back(std::move(list));
}

void LargeResponse::add_bytes(std::string bytes) {
  size_ += bytes.size();
  memory_bytes_ += bytes.size();
  unit_bytes_max_ = std::max(unit_bytes_max_, bytes.size());
  segments_.emplace_back(std::move(bytes));
}

Result<LargeResponse::Piece> LargeResponse::encode(kv::StoreRows& rows, const Cursor& from) const {
  MR_ASSERT(from.offset < size_);
  State state(rows);
  Piece piece{{}, from};
  std::string& out = piece.bytes;
  Cursor& at = piece.next;
  out.reserve(std::min(piece_bytes_max(), size_ - from.offset));
  while (state.ok() && out.size() < piece_bytes_ && at.segment < segments_.size()) {
    const auto* list = std::get_if<DeferredList>(&segments_[at.segment]);
    if (list == nullptr) {
      out += std::get<std::string>(segments_[at.segment++]);
      continue;
    }
    const size_t size_before = out.size();
    list->encode(state, at.list, piece_bytes_, out);
    at.offset_in_list += out.size() - size_before;
    // The size was computed from the rows of the keys. In a damaged backup, the history may
    // contradict them, and the client must then not receive a message that looks complete.
    const bool is_complete = at.list.items == list->size.items;
    const bool fits =
        is_complete ? at.offset_in_list == list->size.bytes : at.offset_in_list < list->size.bytes;
    if (!fits || out.size() == size_before) state.refuse(etcd_api::kDamaged);
    if (is_complete) at = {.segment = at.segment + 1};
  }
  MR_RETURN_IF_ERROR(status_of(state));
  at.offset = from.offset + out.size();
  return piece;
}

}  // namespace multiraft::mvcc
