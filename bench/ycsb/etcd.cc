// etcd's service KV over gRPC. The numbers of the fields are those of etcd's rpc.proto and
// kv.proto.

#include <nghttp2/nghttp2.h>

#include <algorithm>
#include <array>
#include <cstdint>
#include <initializer_list>
#include <utility>

#include "protocol.h"

namespace multiraft::bench {
namespace {

std::string varint(uint64_t number) {
  std::string bytes;
  for (; number >= 128; number >>= 7) bytes += static_cast<char>(number | 128);
  return bytes + static_cast<char>(number);
}

std::string number_field(uint64_t field, uint64_t number) {
  return varint(field << 3) + varint(number);
}

std::string bytes_field(uint64_t field, std::string_view bytes) {
  return (varint(field << 3 | 2) + varint(bytes.size())).append(bytes);
}

uint64_t take_varint(std::string_view& bytes) {
  uint64_t number = 0;
  for (int shift = 0; !bytes.empty() && shift < 64; shift += 7) {
    const auto byte = static_cast<unsigned char>(bytes.front());
    bytes.remove_prefix(1);
    number |= uint64_t{byte & 127u} << shift;
    if (byte < 128) break;
  }
  return number;
}

struct Field {
  uint64_t number = 0;
  std::string_view bytes{};
};

/// The first field of that number after `skipped` others, or an empty one. etcd's responses have
/// only varints and fields with a length.
Field find_field(std::string_view message, uint64_t field, int skipped = 0) {
  while (!message.empty()) {
    const uint64_t tag = take_varint(message);
    Field found{.number = take_varint(message)};
    if ((tag & 7) == 2) found.bytes = message.substr(0, found.number);
    message.remove_prefix(found.bytes.size());
    if (tag >> 3 == field && skipped-- == 0) return found;
  }
  return {};
}

class EtcdProtocol final : public Protocol {
 public:
  EtcdProtocol() {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_client_new(&session_, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    constexpr int32_t kWindowBytes = 16 << 20;
    const nghttp2_settings_entry window{NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kWindowBytes};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, &window, 1);
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kWindowBytes);
  }
  ~EtcdProtocol() override { nghttp2_session_del(session_); }

  Handshake handshake() const override { return {.alpn = "\2h2"}; }

  void begin(const Operation& operation) override {
    operation_ = &operation;
    const std::string key = bytes_field(1, operation.key);
    switch (operation.kind) {
      case Operation::Kind::kRead:
        return call("Range", key);
      case Operation::Kind::kReadMany:
        return read_together(operation.keys);
      case Operation::Kind::kUpdate:
      case Operation::Kind::kInsert:
        return call("Put", key + bytes_field(2, operation.value));
      case Operation::Kind::kScan:
        // Without a close end, etcd would count all keys that follow.
        return call("Range",
                    key + bytes_field(2, operation.other_key) + number_field(3, operation.rows));
      case Operation::Kind::kTransfer:
        return read_accounts();
    }
  }

  Progress receive() override {
    nghttp2_session_mem_recv(session_, reinterpret_cast<const uint8_t*>(input.data()),
                             input.size());
    input.clear();
    flush();
    if (!std::exchange(has_call_ended_, false)) return Progress::kWaiting;
    // A call that has failed has no message.
    if (response_.size() < kPrefixBytes) return Progress::kFailed;
    if (operation_->kind != Operation::Kind::kTransfer) return Progress::kSucceeded;

    // etcd cannot add, so a transfer reads both accounts and writes them if they are unchanged.
    const std::string_view response = std::string_view(response_).substr(kPrefixBytes);
    if (is_reading_accounts_) {
      write_accounts(response);
    } else if (find_field(response, 2).number == 0) {
      read_accounts();
    } else {
      return Progress::kSucceeded;
    }
    return Progress::kWaiting;
  }

 private:
  static constexpr size_t kPrefixBytes = 5;

  void read_together(const std::vector<std::string>& keys) {
    std::string transaction;
    for (const std::string& key : keys) {
      transaction += bytes_field(2, bytes_field(1, bytes_field(1, key)));
    }
    call("Txn", transaction);
  }

  void read_accounts() {
    is_reading_accounts_ = true;
    read_together({operation_->key, operation_->other_key});
  }

  void write_accounts(std::string_view read) {
    is_reading_accounts_ = false;
    constexpr uint64_t kCompareModRevision = 2;
    std::string transaction;
    for (const int i : {0, 1}) {
      const std::string& key = i == 0 ? operation_->key : operation_->other_key;
      const std::string_view range = find_field(find_field(read, 3, i).bytes, 1).bytes;
      const std::string_view row = find_field(range, 2).bytes;
      const int64_t balance = std::stoll(std::string(find_field(row, 5).bytes)) + (i == 0 ? -1 : 1);
      const std::string put = bytes_field(1, key) + bytes_field(2, std::to_string(balance));
      transaction += bytes_field(1, number_field(2, kCompareModRevision) + bytes_field(3, key) +
                                        number_field(6, find_field(row, 3).number));
      transaction += bytes_field(2, bytes_field(2, put));
    }
    call("Txn", transaction);
  }

  void call(std::string_view method, std::string_view message) {
    response_.clear();
    request_.assign(1, '\0');
    append_big_endian(request_, message.size(), 4);
    request_ += message;
    const std::string path = "/etcdserverpb.KV/" + std::string(method);
    const std::array headers = {header(":method", "POST"),
                                header(":scheme", token_.empty() ? "http" : "https"),
                                header(":authority", "localhost"),
                                header(":path", path),
                                header("content-type", "application/grpc"),
                                header("te", "trailers"),
                                header("token", token_)};
    const size_t count = headers.size() - (token_.empty() ? 1 : 0);
    const nghttp2_data_provider body{.source = {.ptr = this}, .read_callback = read_request};
    nghttp2_submit_request(session_, nullptr, headers.data(), count, &body, nullptr);
    flush();
  }

  void flush() {
    const uint8_t* bytes = nullptr;
    for (ssize_t size = 0; (size = nghttp2_session_mem_send(session_, &bytes)) > 0;) {
      output += text(bytes, static_cast<size_t>(size));
    }
  }

  static std::string_view text(const uint8_t* bytes, size_t size) {
    return {reinterpret_cast<const char*>(bytes), size};
  }

  static nghttp2_nv header(std::string_view name, std::string_view value) {
    return {reinterpret_cast<uint8_t*>(const_cast<char*>(name.data())),
            reinterpret_cast<uint8_t*>(const_cast<char*>(value.data())), name.size(), value.size(),
            NGHTTP2_NV_FLAG_NONE};
  }

  static ssize_t read_request(nghttp2_session*, int32_t, uint8_t* buffer, size_t room,
                              uint32_t* flags, nghttp2_data_source*, void* self) {
    std::string& request = static_cast<EtcdProtocol*>(self)->request_;
    const size_t size = request.copy(reinterpret_cast<char*>(buffer), room);
    request.erase(0, size);
    if (request.empty()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(size);
  }

  static int on_data(nghttp2_session*, uint8_t, int32_t, const uint8_t* bytes, size_t size,
                     void* self) {
    static_cast<EtcdProtocol*>(self)->response_ += text(bytes, size);
    return 0;
  }

  static int on_header(nghttp2_session*, const nghttp2_frame*, const uint8_t* name,
                       size_t name_size, const uint8_t* value, size_t value_size, uint8_t,
                       void* self) {
    if (text(name, name_size) == "grpc-message") {
      static_cast<EtcdProtocol*>(self)->error = text(value, value_size);
    }
    return 0;
  }

  static int on_close(nghttp2_session*, int32_t, uint32_t, void* self) {
    static_cast<EtcdProtocol*>(self)->has_call_ended_ = true;
    return 0;
  }

  const std::string token_ = setting("BENCH_TOKEN");
  nghttp2_session* session_ = nullptr;
  const Operation* operation_ = nullptr;
  std::string request_;
  std::string response_;
  bool has_call_ended_ = false;
  bool is_reading_accounts_ = false;
};

}  // namespace

std::unique_ptr<Protocol> make_etcd_protocol() { return std::make_unique<EtcdProtocol>(); }

}  // namespace multiraft::bench
