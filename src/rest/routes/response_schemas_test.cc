#include "rest/routes/response_schemas.h"

#include <gtest/gtest.h>

#include <boost/json/parse.hpp>
#include <set>
#include <string>

#include "responses/all.h"
#include "responses/testing/filler.h"
#include "responses/writer.h"
#include "rest/openapi.h"

namespace multiraft::embedded {
std::string_view openapi_fields();
}  // namespace multiraft::embedded

namespace multiraft::rest {
namespace {

class PublishedSchemas : public testing::Test {
 protected:
  /// Checks a written value against a schema, and notes the paths of the properties on both sides.
  void compare(const boost::json::value& value, const boost::json::object& schema,
               const std::string& path) {
    if (const auto* all = schema.if_contains("allOf")) {
      return compare(value, all->at(0).as_object(), path);
    }
    if (const auto* reference = schema.if_contains("$ref")) {
      const std::string target(reference->as_string());
      const auto* found = published_.if_contains(target.substr(target.rfind('/') + 1));
      ASSERT_NE(found, nullptr) << "responses/all.h lacks " << target;
      return compare(value, found->as_object(), path);
    }
    if (schema.contains("oneOf") || schema.contains("additionalProperties")) return;
    if (value.is_null()) {
      EXPECT_TRUE(schema.contains("nullable")) << path;
      return;
    }
    if (schema.at("type") == "number") {
      EXPECT_TRUE(value.is_number()) << path;
      return;
    }
    const char* type = value.is_object()   ? "object"
                       : value.is_array()  ? "array"
                       : value.is_string() ? "string"
                       : value.is_bool()   ? "boolean"
                                           : "integer";
    ASSERT_EQ(schema.at("type"), type) << path;
    if (const auto* items = value.if_array()) {
      for (const auto& item : *items) compare(item, schema.at("items").as_object(), path);
    }
    if (value.is_object()) compare_fields(value.get_object(), schema, path);
  }

  void compare_fields(const boost::json::object& object, const boost::json::object& schema,
                      const std::string& path) {
    for (const auto& field : object) written_.insert(path + "." + std::string(field.key()));
    for (const auto& property : schema.at("properties").as_object()) {
      const std::string inner = path + "." + std::string(property.key());
      described_.insert(inner);
      if (const auto* field = object.if_contains(property.key())) {
        compare(*field, property.value().as_object(), inner);
      }
    }
    if (const auto* required = schema.if_contains("required")) {
      for (const auto& name : required->as_array()) {
        EXPECT_TRUE(object.contains(name.as_string())) << path << " lacks " << name;
      }
    }
  }

  const boost::json::object published_ =
      boost::json::parse(openapi_text("1")).at("components").at("schemas").as_object();
  std::set<std::string> written_;
  std::set<std::string> described_;
};

TEST_F(PublishedSchemas, AreThoseOfTheStructs) {
  const boost::json::value fields = boost::json::parse(embedded::openapi_fields());
  const boost::json::object derived = response_schemas(fields.at("types").as_object());
  size_t structs = 0;
  responses::AllResponses::for_each([&structs](const auto&) { ++structs; });
  EXPECT_EQ(derived.size(), structs) << "two structs have the same kSchema";
  for (const auto& schema : derived) {
    EXPECT_EQ(published_.at(schema.key()), schema.value())
        << "a file in api/openapi also describes " << schema.key();
  }
}

TEST_F(PublishedSchemas, DescribeExactlyWhatTheStructsWrite) {
  responses::AllResponses::for_each([this]<class Response>(const Response& empty) {
    for (const Response& response :
         {empty, responses::filled<Response>("a"), responses::filled<Response>("\xff")}) {
      compare(boost::json::parse(responses::json_text(response)),
              published_.at(Response::kSchema).as_object(), std::string(Response::kSchema));
    }
  });
  EXPECT_TRUE(written_.contains("Range.locks.oldest.key_base64"));
  EXPECT_EQ(written_, described_);
}

}  // namespace
}  // namespace multiraft::rest
