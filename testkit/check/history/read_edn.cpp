#include "protocol/quote.hpp"
#include "testkit/check/history/edn.hpp"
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
  edn_line(std::string_view line, std::size_t line_number) : reader_(line, line_number) {
    reader_.expect('{');
    while (!reader_.at('}'))
      read_field();
    reader_.expect('}');
    reader_.expect_end();
  }

  [[noreturn]] void reject(const std::string& reason) const { reader_.reject(reason); }

  const edn_value& at(std::string_view name) const {
    const auto found = fields_.find(name);
    if (found == fields_.end())
      reject(fmt::format("{} is missing", name));
    return found->second;
  }

  std::string process() const {
    const auto& field = at(":process");
    if (field.type != edn_value::kind::number && field.type != edn_value::kind::keyword)
      reject(":process must be a number or a keyword");
    return field.content;
  }

  std::string text(std::string_view name) const {
    const auto& field = at(name);
    if (field.type != edn_value::kind::text)
      reject(fmt::format("{} must be a string", name));
    return field.content;
  }

  /// Returns the index of the field's value in `keywords`.
  template <std::size_t count>
  std::size_t one_of(std::string_view name, const std::array<std::string_view, count>& keywords) const {
    const auto& field = at(name);
    const auto found = std::find(keywords.begin(), keywords.end(), field.content);
    if (field.type != edn_value::kind::keyword || found == keywords.end())
      reject(fmt::format("{} must be one of {}", name, fmt::join(keywords, ", ")));
    return static_cast<std::size_t>(found - keywords.begin());
  }

 private:
  void read_field() {
    static constexpr std::array<std::string_view, 8> names{":process", ":type", ":f",     ":key",
                                                           ":value",   ":time", ":index", ":error"};
    const auto name = reader_.value();
    if (name.type != edn_value::kind::keyword ||
        std::find(names.begin(), names.end(), name.content) == names.end())
      reject(fmt::format("{} is not a field of an operation", quote(name.content, 40)));
    if (!fields_.emplace(name.content, reader_.value()).second)
      reject(fmt::format("duplicate field {}", name.content));
  }

  edn_reader reader_;
  std::map<std::string, edn_value, std::less<>> fields_;
};

enum line_type : std::size_t { invoke, ok, fail, info };
constexpr std::array<std::string_view, 4> types{":invoke", ":ok", ":fail", ":info"};
constexpr std::array<std::string_view, 3> functions{":get", ":put", ":append"};
constexpr std::array kinds{operation_kind::get, operation_kind::put, operation_kind::append};
constexpr std::array completions{completion::unknown, completion::ok, completion::refused,
                                 completion::unknown};

void on_invoke(const edn_line& line, std::size_t line_number, operation_kind kind, line_pairing& pairing) {
  operation op;
  op.client = line.process();
  op.kind = kind;
  op.key = line.text(":key");
  if (kind != operation_kind::get)
    op.value = line.text(":value");
  pairing.on_invoke(line_number, std::move(op));
}

void on_complete(const edn_line& line, std::size_t line_number, operation_kind kind,
                 completion completion_type, line_pairing& pairing) {
  const auto process = line.process();
  auto& op = pairing.on_complete(line_number, process, kind, line.text(":key"), completion_type);
  if (completion_type != completion::ok)
    return;
  const auto value = line.text(":value");
  if (kind == operation_kind::get)
    op.result = value;
  else if (op.value != value)
    line.reject(fmt::format("{} does not match the invocation in line {}", quote(value, 40), op.line));
}

} // namespace

operations read_edn(std::string_view text) {
  line_pairing pairing;
  for_each_line(text, [&](std::string_view content, std::size_t line_number) {
    const edn_line line(content, line_number);
    const auto type = line.one_of(":type", types);
    const auto kind = kinds[line.one_of(":f", functions)];
    if (type == invoke)
      on_invoke(line, line_number, kind, pairing);
    else
      on_complete(line, line_number, kind, completions[type], pairing);
  });
  return pairing.take();
}

} // namespace troupe::history
