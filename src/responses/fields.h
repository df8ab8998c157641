#pragma once
// A response is a struct that lists its fields once. Its JSON (writer.h), its reader (reader.h) and
// its OpenAPI schema (rest/routes/response_schemas.h) all follow that list:
//
//   struct FeedSession {
//     static constexpr std::string_view kSchema = "FeedSession";
//     std::string session{};
//     bool compact = false;
//
//     static void fields(auto& io, auto& self) {
//       io(kText, "session", self.session, "For the requests read and ack");
//       io(kFlag, "compact", self.compact);
//     }
//   };
//
// A field has a form, a name that needs no escapes, a member and perhaps a description. The member
// holds a value of that form, or a std::optional, Nullable or list of such values. A struct without
// kSchema is described in place.

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace multiraft::responses {

// -- The forms. `type` is written as in api/openapi/README.md.

/// A string of UTF-8. A set of words is also a string, because later releases may add words.
struct TextForm {
  std::string_view type;
};
inline constexpr TextForm kText{"string"};
inline constexpr TextForm kTime{"time"};
inline constexpr TextForm kProblemCode{"ProblemCode"};
inline constexpr TextForm kSignedDigits{"int64"};
/// `words` looks like "'active' 'lost'".
constexpr TextForm one_of(std::string_view words) { return {words}; }

/// A string of any bytes, in the field `name`_base64 if they are not UTF-8. Not for lists.
struct BytesForm {};
inline constexpr BytesForm kBytes;

/// A uint64_t. One that may exceed 53 bits must be quoted, or jq and JavaScript would round it.
struct NumberForm {
  enum class Quotes : uint8_t { kNever, kAlways, kForRanges };
  std::string_view type;
  Quotes quotes = Quotes::kNever;
};
inline constexpr NumberForm kCount{"count"};
inline constexpr NumberForm kNode{"node"};
inline constexpr NumberForm kDigits{"uint64", NumberForm::Quotes::kAlways};
inline constexpr NumberForm kGroup{"group", NumberForm::Quotes::kForRanges};

/// A double. kReal writes it exactly, as 1.25E1, and kShortReal with nine digits, as 12.5.
struct RealForm {
  bool is_short = false;
};
inline constexpr RealForm kReal{};
inline constexpr RealForm kShortReal{true};

/// An object whose fields have any names, and strings as their values.
struct LabelsForm {};
inline constexpr LabelsForm kLabels;

struct FlagForm {};
inline constexpr FlagForm kFlag;

/// Another struct with a list of fields.
struct ObjectForm {};
inline constexpr ObjectForm kObject;

/// It takes any field, and does nothing.
struct FieldIgnorer {
  void operator()(const auto&...) const {}
};
template <class T>
concept HasFields = requires(FieldIgnorer io, T response) {
  T::fields(io, response);
};

// -- The members.

/// It is written as null if it is empty, whereas an empty std::optional is left out.
template <class T>
struct Nullable {
  std::optional<T> value{};
};

/// The member of the form kLabels. It keeps the order of its names.
struct Labels {
  std::vector<std::pair<std::string, std::string>> pairs{};

  void set(std::string_view name, std::string_view value) {
    for (auto& [known, former] : pairs) {
      if (known != name) continue;
      former = value;
      return;
    }
    pairs.emplace_back(name, value);
  }
};

/// A list whose items are made while it is written. It refers to the function, which must therefore
/// be a variable that outlives it.
template <class T>
struct LazyList {
  size_t size = 0;
  absl::FunctionRef<T(size_t)> item;
};

/// Responses with keys and values are templates over these two. The server writes them without
/// copying or allocating, and a reader needs its own copy.
struct Borrowed {
  using String = std::string_view;
  template <class T>
  using List = LazyList<T>;
};
struct Owned {
  using String = std::string;
  template <class T>
  using List = std::vector<T>;
};

/// For a field that is left out if it is empty.
inline std::optional<std::string> unless_empty(std::string_view text) {
  return text.empty() ? std::nullopt : std::optional<std::string>(text);
}

/// For an id that is left out, or null, if it is 0.
inline std::optional<uint64_t> unless_zero(uint64_t id) {
  return id == 0 ? std::nullopt : std::optional(id);
}

/// The numbers of strong ids, such as NodeId.
template <class Ids>
std::vector<uint64_t> numbers_of(const Ids& ids) {
  std::vector<uint64_t> numbers;
  numbers.reserve(ids.size());
  for (const auto& id : ids) numbers.push_back(id.value);
  return numbers;
}

}  // namespace multiraft::responses
