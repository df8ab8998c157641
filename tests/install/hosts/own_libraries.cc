// A program that uses the system's RocksDB, Boost and OpenSSL beside a node and an HTTP client.

#include <openssl/ssl.h>
#include <rocksdb/db.h>

#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>

#include "common.h"
#include "multiraft/client.h"

namespace hosts {
namespace {

void use_own_libraries() {
  rocksdb::Options options;
  options.create_if_missing = true;
  rocksdb::DB* opened = nullptr;
  require(rocksdb::DB::Open(options, "own", &opened).ok());
  const std::unique_ptr<rocksdb::DB> db(opened);
  std::string value;
  require(db->Put({}, "key", "own").ok() && db->Flush({}).ok());
  require(db->Get({}, "key", &value).ok() && value == "own");

  boost::beast::http::response_parser<boost::beast::http::empty_body> parser;
  boost::beast::error_code error;
  parser.put(boost::asio::buffer(std::string_view("HTTP/1.1 204 No Content\r\n\r\n")), error);
  require(!error && parser.get().result_int() == 204);

  SSL_CTX* const context = SSL_CTX_new(TLS_client_method());
  require(context != nullptr && SSL_CTX_load_verify_file(context, "security/ca.crt") == 1);
  SSL_CTX_free(context);
}

void run() {
  use_own_libraries();
  Options options = keyspace_options("state");
  options.security_dir = "security";
  auto node = start(std::move(options));
  write_and_read(*node);
  require(client::Client::create({.endpoints = {node->address()}, .ca_file = "security/ca.crt"})
              .status());
  use_own_libraries();
  node.reset();
  use_own_libraries();
}

}  // namespace
}  // namespace hosts

int main() { hosts::run(); }
