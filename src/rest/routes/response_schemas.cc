#include "rest/routes/response_schemas.h"

#include <optional>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "responses/all.h"
#include "rest/routes/schema.h"

namespace multiraft::rest {
namespace {

namespace json = boost::json;

/// Visits the fields of an empty response, and looks only at the types of its members.
class SchemaWriter {
 public:
  template <class Response>
  static json::object describe(const Response& response, const json::object& types) {
    SchemaWriter writer(types);
    Response::fields(writer, response);
    return writer.object_.take();
  }

  template <class Form, class T>
  void operator()(Form form, std::string_view name, const T& member, std::string_view text = {}) {
    add(form, name, schema(form, member), text, Presence::kRequired);
  }
  template <class Form, class T>
  void operator()(Form form, std::string_view name, const std::optional<T>&,
                  std::string_view text = {}) {
    add(form, name, schema(form, T{}), text, Presence::kOptional);
  }

 private:
  explicit SchemaWriter(const json::object& types) : types_(types), object_(types) {}

  template <class Form>
  void add(Form, std::string_view name, json::object plain, std::string_view text,
           Presence presence) {
    object_.add(name, with_description(std::move(plain), text),
                std::is_same_v<Form, responses::BytesForm> ? Presence::kTextOrBase64 : presence);
  }

  json::object named(std::string_view type) const {
    return expand_schema(json::value(type), types_);
  }

  json::object schema(responses::TextForm form, std::string_view) const { return named(form.type); }
  json::object schema(responses::BytesForm, std::string_view) const { return named("string"); }
  json::object schema(responses::NumberForm form, uint64_t) const { return named(form.type); }
  json::object schema(responses::RealForm, double) const { return named("number"); }
  json::object schema(responses::LabelsForm, const responses::Labels&) const {
    return named("labels");
  }
  json::object schema(responses::FlagForm, bool) const { return named("boolean"); }
  template <responses::HasFields T>
  json::object schema(responses::ObjectForm, const T& object) const {
    if constexpr (requires { T::kSchema; }) {
      return named(T::kSchema);
    } else {
      return describe(object, types_);
    }
  }
  template <class Form, class T>
  json::object schema(Form form, const responses::Nullable<T>&) const {
    json::object nullable = schema(form, T{});
    nullable["nullable"] = true;
    return nullable;
  }
  template <class Form, class T>
  json::object schema(Form form, const std::vector<T>&) const {
    return list_schema(schema(form, T{}));
  }

  const json::object& types_;
  ObjectSchema object_;
};

}  // namespace

json::object response_schemas(const json::object& types) {
  json::object schemas;
  responses::AllResponses::for_each([&]<class Response>(const Response& empty) {
    schemas[Response::kSchema] = SchemaWriter::describe(empty, types);
  });
  return schemas;
}

}  // namespace multiraft::rest
