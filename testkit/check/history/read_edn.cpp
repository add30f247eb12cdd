#include "testkit/check/history/edn.hpp"
#include "testkit/check/history/quoted.hpp"
#include "testkit/check/history/readers.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::history {

namespace {

/// One EDN map. Rejects unknown and duplicate fields.
class edn_line {
 public:
  edn_line(std::string_view line, std::size_t number) : reader_(line, number) {
    reader_.expect('{');
    while (!reader_.at('}'))
      read_field();
    reader_.expect('}');
    reader_.expect_end();
  }

  [[noreturn]] void refuse(const std::string& why) const { reader_.refuse(why); }

  const edn_value& at(std::string_view name) const {
    const auto found = fields_.find(name);
    if (found == fields_.end())
      refuse(fmt::format("{} is missing", name));
    return found->second;
  }

  std::string process() const {
    const auto& v = at(":process");
    if (v.type != edn_value::kind::number && v.type != edn_value::kind::keyword)
      refuse(":process must be a number or a keyword");
    return v.content;
  }

  std::string text(std::string_view name) const {
    const auto& v = at(name);
    if (v.type != edn_value::kind::text)
      refuse(fmt::format("{} must be a string", name));
    return v.content;
  }

  /// Returns the index of the field's value in `keywords`.
  template <std::size_t count>
  std::size_t one_of(std::string_view name, const std::array<std::string_view, count>& keywords) const {
    const auto& v = at(name);
    const auto found = std::find(keywords.begin(), keywords.end(), v.content);
    if (v.type != edn_value::kind::keyword || found == keywords.end())
      refuse(fmt::format("{} must be one of {}", name, fmt::join(keywords, ", ")));
    return static_cast<std::size_t>(found - keywords.begin());
  }

 private:
  void read_field() {
    static constexpr std::array<std::string_view, 8> names{":process", ":type", ":f",     ":key",
                                                           ":value",   ":time", ":index", ":error"};
    const auto name = reader_.value();
    if (name.type != edn_value::kind::keyword ||
        std::find(names.begin(), names.end(), name.content) == names.end())
      refuse(fmt::format("{} is not a field of an operation", quote(name.content, 40)));
    if (!fields_.emplace(name.content, reader_.value()).second)
      refuse(fmt::format("duplicate field {}", name.content));
  }

  edn_reader reader_;
  std::map<std::string, edn_value, std::less<>> fields_;
};

enum line_type : std::size_t { invoke, ok, fail, info };
constexpr std::array<std::string_view, 4> types{":invoke", ":ok", ":fail", ":info"};
constexpr std::array<std::string_view, 3> functions{":get", ":put", ":append"};
constexpr std::array kinds{operation_kind::get, operation_kind::put, operation_kind::append};
constexpr std::array endings{ending::unknown, ending::ok, ending::refused, ending::unknown};

void begin(const edn_line& line, std::size_t number, operation_kind kind, line_pairing& pairs) {
  operation o;
  o.client = line.process();
  o.kind = kind;
  o.key = line.text(":key");
  if (kind != operation_kind::get)
    o.value = line.text(":value");
  pairs.begin(number, std::move(o));
}

void end(const edn_line& line, std::size_t number, operation_kind kind, ending how, line_pairing& pairs) {
  const auto process = line.process();
  auto& o = pairs.end(number, process, kind, line.text(":key"), how);
  if (how != ending::ok)
    return;
  const auto value = line.text(":value");
  if (kind == operation_kind::get)
    o.result = value;
  else if (o.value != value)
    line.refuse(fmt::format("{} does not match the invocation in line {}", quote(value, 40), o.line));
}

} // namespace

operations read_edn(std::string_view text) {
  line_pairing pairs;
  for_each_line(text, [&](std::string_view content, std::size_t number) {
    const edn_line line(content, number);
    const auto type = line.one_of(":type", types);
    const auto kind = kinds[line.one_of(":f", functions)];
    if (type == invoke)
      begin(line, number, kind, pairs);
    else
      end(line, number, kind, endings[type], pairs);
  });
  return pairs.take();
}

} // namespace troupe::history
