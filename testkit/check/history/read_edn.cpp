#include "protocol/quote.hpp"
#include "testkit/check/history/edn.hpp"
#include "testkit/check/history/readers.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>
#include <fmt/ranges.h>

namespace troupe::history {

namespace {

/// One invocation or completion. Its fields are parsed on demand, so unknown ones may hold anything.
class edn_event {
 public:
  explicit edn_event(edn_reader& input) {
    input.skip_tag();
    input.expect('{');
    line_ = input.line();
    while (!input.at('}')) {
      const auto name = input.value().content;
      if (!fields_.emplace(name, input.skip()).second)
        reject(fmt::format("duplicate field {}", printable(name)));
    }
    input.expect('}');
  }

  std::size_t line() const { return line_; }
  [[noreturn]] void reject(const std::string& reason) const { throw read_error(line_, reason); }

  bool has(std::string_view name) const { return fields_.contains(name); }
  edn_reader field(std::string_view name) const {
    const auto found = fields_.find(name);
    if (found == fields_.end())
      reject(fmt::format("{} is missing", name));
    return {found->second, line_};
  }

  std::string process() const {
    const auto value = field(":process").value();
    if (value.type != edn_value::kind::number && value.type != edn_value::kind::keyword)
      reject(":process must be a number or a keyword");
    return value.content;
  }

  std::string text(std::string_view name) const {
    const auto value = field(name).value();
    if (value.type != edn_value::kind::text)
      reject(fmt::format("{} must be a string", name));
    return value.content;
  }

  /// Returns the index of the field's value in `keywords`.
  template <std::size_t count>
  std::size_t one_of(std::string_view name, const std::array<std::string_view, count>& keywords,
                     std::string_view hint = {}) const {
    const auto found = std::ranges::find(keywords, field(name).skip());
    if (found == keywords.end())
      reject(fmt::format("{} must be one of {}{}{}", name, fmt::join(keywords, ", "),
                         hint.empty() ? "" : ": ", hint));
    return static_cast<std::size_t>(found - keywords.begin());
  }

 private:
  std::size_t line_ = 0;
  std::map<std::string, std::string_view, std::less<>> fields_;
};

enum event_type : std::size_t { invoke, ok, fail, info };
constexpr std::array<std::string_view, 4> types{":invoke", ":ok", ":fail", ":info"};
constexpr std::array completions{completion::unknown, completion::ok, completion::refused,
                                 completion::unknown};

/// The first three work on a map of strings, and the others on registers.
constexpr std::array<std::string_view, 6> functions{":get", ":put", ":append", ":read", ":write", ":cas"};
constexpr std::size_t first_register_function = 3;
constexpr std::array kinds{operation_kind::get, operation_kind::put, operation_kind::append,
                           operation_kind::get, operation_kind::put, operation_kind::cas};

/// A string keeps its quotes, so that "1" differs from 1, and "" from nil.
std::string register_value(edn_reader& input) {
  const auto value = input.value();
  return value.type == edn_value::kind::text ? '"' + value.content + '"' : value.content;
}

void read_register_arguments(const edn_event& event, std::size_t type, operation& op) {
  const bool needs_value = type == ok || op.kind != operation_kind::get;
  auto input = needs_value || event.has(":value") ? event.field(":value") : edn_reader("nil", event.line());
  op.key = event.has(":key") ? event.field(":key").skip() : register_name;
  const bool has_key = !event.has(":key") && is_keyed(input, op.kind);
  if (has_key) {
    input.expect('[');
    op.key = input.skip();
  }
  if (op.kind == operation_kind::cas) {
    input.expect('[');
    op.expected = register_value(input);
  }
  op.value = register_value(input);
  if (op.kind == operation_kind::cas)
    input.expect(']');
  if (has_key)
    input.expect(']');
}

/// Returns the operation that the event names. For a get, `value` is its result.
operation operation_of(const edn_event& event, std::size_t type) {
  const auto function = event.one_of(":f", functions, other_workloads);
  operation op;
  op.kind = kinds[function];
  op.client = event.process();
  if (function < first_register_function)
    op.key = event.text(":key");
  if (type == fail || type == info) // the value may be a reason
    return op;
  if (function >= first_register_function) {
    read_register_arguments(event, type, op);
    return op;
  }
  if (type == ok || op.kind != operation_kind::get)
    op.value = event.text(":value");
  return op;
}

void add_event(const edn_event& event, line_pairing& pairing) {
  const auto type = event.one_of(":type", types);
  if (event.has(":process") && event.process() == ":nemesis")
    return; // fault injection, not a client operation
  auto named = operation_of(event, type);
  if (type == invoke) {
    if (named.kind == operation_kind::get)
      named.value.clear();
    return pairing.on_invoke(event.line(), std::move(named));
  }
  const auto key =
      type == ok || !named.key.empty() ? std::optional<std::string_view>(named.key) : std::nullopt;
  auto& op = pairing.on_complete(event.line(), named.client, named.kind, key, completions[type]);
  if (type == ok && op.kind == operation_kind::get)
    op.result = named.value;
  else if (type == ok && (op.value != named.value || op.expected != named.expected))
    event.reject(fmt::format("{} does not match the invocation in line {}",
                             quote(op.value != named.value ? named.value : named.expected, 40), op.line));
}

} // namespace

bool is_keyed(edn_reader value, operation_kind kind) {
  if (!value.at('['))
    return false;
  value.expect('[');
  value.skip();
  return kind != operation_kind::cas || value.at('[');
}

operations read_edn(std::string_view text) {
  edn_reader input(text, 1);
  const auto closer = input.open_sequence();
  line_pairing pairing;
  while (closer ? !input.at(*closer) : !input.at_end())
    add_event(edn_event(input), pairing);
  if (closer)
    input.expect(*closer);
  input.expect_end();
  return pairing.take();
}

} // namespace troupe::history
