// Commands, reads and arbitrary rows, in any order. A replica that answers and one that does not
// must write the same rows, and without arbitrary rows nothing may look damaged.

#include <fuzz/input.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/assert.h"
#include "etcd/api/parse_cost.h"
#include "etcd/mvcc/machine.h"
#include "etcd/mvcc/reads.h"
#include "etcd/mvcc/rows.h"
#include "kv/command.h"

using namespace multiraft;

namespace {

class NoRows final : public kv::StoreRows {
 public:
  Result<std::string_view> find(std::string_view) override { return std::string_view(); }
  Status scan(std::string_view, std::string_view, Visit) override { return Status::ok(); }
};

class Store {
 public:
  void apply(std::string_view command) {
    const auto view = mvcc::decode_command(command);
    const auto asking = mvcc::execute(command, rows_, {view ? view->origin.asker : 0, true, true});
    const auto silent = mvcc::execute(command, rows_, {});
    const mvcc::Applied& applied = **asking;
    MR_ASSERT(applied.rows == (*silent)->rows);
    check(applied.answer);
    for (const auto& change : applied.rows) {
      MR_ASSERT(kv::valid_key(change.first) && kv::valid_value(change.second));
      contents_[change.first] = change.second;
    }
    uint64_t bytes = 0;
    for (const auto& row : contents_) {
      if (row.first != "m" && !row.second.empty()) bytes += row.first.size() + row.second.size();
      const auto at = row.first[0] == 'h' ? mvcc::position_of(row.first) : std::nullopt;
      if (!at || *at < applied.meta.buried || *at >= applied.meta.released) continue;
      const auto version = mvcc::decode_version(*at, row.second);
      if (!version || version->head.exists()) continue;
      bytes -= version->head.history_bytes + 1 + version->key.size() + mvcc::encode_head({}).size();
    }
    MR_ASSERT(is_damaged_ || applied.meta.bytes_used == bytes);
  }

  void read(std::string_view request) {
    const auto size = static_cast<int>(request.size());
    etcdserverpb::RangeRequest range;
    if (range.ParseFromArray(request.data(), size)) check(*read_range(rows_, range, &counts_));
    etcdserverpb::TxnRequest txn;
    const size_t object_bytes = etcd_api::object_bytes_of(*txn.GetDescriptor(), request);
    if (txn.ParseFromArray(request.data(), size)) {
      const int operations = txn.compare_size() + txn.success_size() + txn.failure_size();
      MR_ASSERT(object_bytes >= static_cast<size_t>(operations) * sizeof(etcdserverpb::RequestOp));
      if (!etcd_api::writes(txn)) check(*mvcc::read_txn(rows_, txn));
    }
    check(*mvcc::read_hash(rows_, range.revision()));
    check(*mvcc::read_user(rows_, range.key()));
    check(*mvcc::read_role(rows_, range.key()));
    const auto all = [](std::string_view, bool) { return true; };
    const bool has_history = mvcc::read_history(rows_, {range.revision(), true}, all).is_ok();
    MR_ASSERT((mvcc::read_leases(rows_).is_ok() && has_history) || is_damaged_);
  }

  /// As a backup from anywhere could bring it.
  void plant(std::string_view key, std::string_view row) {
    is_damaged_ = true;
    if (kv::valid_key(key)) contents_[std::string(key)] = row;
    if (const auto meta = mvcc::decode_meta(row)) MR_ASSERT(mvcc::encode_meta(*meta) == row);
    if (const auto head = mvcc::decode_head(row)) MR_ASSERT(mvcc::encode_head(*head) == row);
    if (const auto lease = mvcc::decode_lease(1, row)) MR_ASSERT(mvcc::encode_lease(*lease) == row);
    if (const auto list = mvcc::decode_list(row)) MR_ASSERT(mvcc::encode_list(*list) == row);
    if (const auto version = mvcc::decode_version({99, 0}, row)) {
      MR_ASSERT(mvcc::encode_version(*version) == row);
    }
  }

 private:
  void check(const mvcc::Answer& answer) const {
    MR_ASSERT(is_damaged_ || answer.error != etcd_api::kDamaged);
    MR_ASSERT(is_damaged_ || answer.error != etcd_api::kAppliedWithoutAnswer);
  }

  NoRows none_;
  kv::RowChanges contents_;
  kv::ChangedRows rows_{none_, contents_};
  mvcc::CountMemo counts_;
  bool is_damaged_ = false;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const google::protobuf::LogSilencer quiet;
  Store store;
  const SharedBytes configure = mvcc::encode_configure({}, {1, 1, 1, 4'000}, 1);
  store.apply(configure.view().substr(kv::begin_store_command(false, {}).size()));
  for (fuzz::Input input(fuzz::view_of(data, size)); !input.done();) {
    const uint8_t step = input.u8() % 3;
    fuzz::Input bytes(input.sized());
    if (step == 0) store.apply(bytes.rest());
    if (step == 1) store.read(bytes.rest());
    if (step != 2) continue;
    const std::string_view key = bytes.bytes(bytes.u8());
    store.plant(key, bytes.rest());
  }
  return 0;
}
