#include "actors/json/reading.hpp"
#include "protocol/quote.hpp"
#include "testkit/check/history/readers.hpp"

#include <algorithm>
#include <array>
#include <fmt/format.h>

namespace troupe::history {

namespace {

constexpr std::array native_kinds{operation_kind::get, operation_kind::put, operation_kind::append,
                                  operation_kind::cas, operation_kind::erase};
constexpr std::array native_completions{completion::ok, completion::refused, completion::unknown};

/// One JSON object. Tracks the fields that were read, in order to reject the others.
class json_line {
 public:
  json_line(const json::json_value& object, std::size_t line_number)
      : object_(object), line_number_(line_number) {
    if (!object.IsObject())
      reject("is not an object");
  }

  [[noreturn]] void reject(const std::string& reason) const { throw read_error(line_number_, reason); }

  std::optional<std::string> optional_text(const char* name) {
    const auto* value = find(name);
    if (value == nullptr)
      return std::nullopt;
    if (!value->IsString())
      reject(fmt::format("{} must be a string", name));
    return std::string(value->GetString(), value->GetStringLength());
  }

  std::string text(const char* name) {
    auto value = optional_text(name);
    if (!value)
      reject(fmt::format("{} is missing", name));
    return std::move(*value);
  }

  std::int64_t number(const char* name) {
    const auto* value = find(name);
    if (value == nullptr)
      reject(fmt::format("{} is missing", name));
    if (!value->IsInt64())
      reject(fmt::format("{} must be a 64-bit integer", name));
    return value->GetInt64();
  }

  bool boolean(const char* name, bool default_value) {
    const auto* value = find(name);
    if (value != nullptr && !value->IsBool())
      reject(fmt::format("{} must be true or false", name));
    return value == nullptr ? default_value : value->GetBool();
  }

  template <class Choice, std::size_t count>
  Choice one_of(const char* name, const std::array<Choice, count>& choices) {
    const auto given = text(name);
    for (const auto choice : choices)
      if (to_string(choice) == given)
        return choice;
    std::string names;
    for (const auto choice : choices)
      names += fmt::format("{}{}", names.empty() ? "" : ", ", to_string(choice));
    reject(fmt::format("{} must be one of {}", name, names));
  }

  /// Call after reading all fields. Rejects unknown and duplicate ones.
  void expect_no_more(std::string_view kind, std::string_view completion_type) const {
    for (const auto& member : object_.GetObject()) {
      const std::string_view name(member.name.GetString(), member.name.GetStringLength());
      if (std::find(known_fields_.begin(), known_fields_.end(), name) == known_fields_.end())
        reject(fmt::format("{} is not a field of a {} that ends with {}", quote(name, 40), kind,
                           completion_type));
    }
    if (object_.MemberCount() != found_)
      reject("duplicate field");
  }

 private:
  const json::json_value* find(const char* name) {
    known_fields_.emplace_back(name);
    const auto member = object_.FindMember(name);
    if (member == object_.MemberEnd())
      return nullptr;
    ++found_;
    return &member->value;
  }

  const json::json_value& object_;
  std::size_t line_number_;
  std::vector<std::string_view> known_fields_;
  std::size_t found_ = 0;
};

void read_values(json_line& line, operation& op) {
  if (op.kind == operation_kind::cas)
    op.expected = line.text("expected");
  if (op.kind != operation_kind::get && op.kind != operation_kind::erase)
    op.value = line.text("value");
}

void read_result(json_line& line, operation& op) {
  if (op.kind == operation_kind::get) {
    op.result = line.text("result");
    return;
  }
  op.applied = line.boolean("applied", true);
  if (!op.applied)
    op.result = line.optional_text("result");
}

void read_times(json_line& line, operation& op) {
  op.call_time = line.number("call");
  if (op.completion == completion::unknown)
    return;
  op.return_time = line.number("done");
  if (op.return_time < op.call_time)
    line.reject(fmt::format("done at {}, before its call at {}", op.return_time, op.call_time));
}

operation read_operation(json_line& line, std::size_t line_number) {
  operation op;
  op.line = line_number;
  op.client = line.optional_text("client").value_or("");
  op.id = line.optional_text("id").value_or("");
  op.kind = line.one_of("op", native_kinds);
  op.key = line.text("key");
  op.completion = line.one_of("end", native_completions);
  read_values(line, op);
  read_times(line, op);
  if (op.completion == completion::ok)
    read_result(line, op);
  line.expect_no_more(to_string(op.kind), to_string(op.completion));
  return op;
}

/// Reuses one memory pool for all lines.
class json_parser {
 public:
  const json::json_value& parse(std::string_view line, std::size_t line_number) {
    document_.SetNull();
    pool_.Clear();
    if (const auto result = json::parse_document(document_, line); result.IsError())
      throw read_error(line_number, fmt::format("at byte {}: {}", result.Offset() + 1,
                                                json::describe_error(result, line)));
    return document_;
  }

 private:
  std::vector<char> memory_ = std::vector<char>(std::size_t{16} << 10U);
  json::pool_allocator pool_{memory_.data(), memory_.size()};
  json::json_document document_{&pool_};
};

/// The line on which each element of an array begins. Precondition: the text is that array, in valid JSON.
std::vector<std::size_t> find_element_lines(std::string_view text) {
  std::vector<std::size_t> lines;
  std::size_t line = 1, depth = 0;
  bool is_in_string = false, expects_element = false;
  for (std::size_t at = 0; at < text.size(); ++at) {
    const char letter = text[at];
    if (is_in_string) {
      at += letter == '\\' ? 1 : 0;
      is_in_string = letter != '"';
    } else if (letter == '\n') {
      ++line;
    } else if (letter != ' ' && letter != '\t' && letter != '\r') {
      if (expects_element)
        lines.push_back(line);
      depth += letter == '[' || letter == '{' ? 1 : 0;
      depth -= letter == ']' || letter == '}' ? 1 : 0;
      is_in_string = letter == '"';
      expects_element = depth == 1 && (letter == '[' || letter == ',');
    }
  }
  return lines;
}

operations read_json_array(std::string_view text) {
  json::json_document document;
  if (const auto result = json::parse_document(document, text); result.IsError()) {
    const auto before = text.substr(0, result.Offset());
    const auto line_start = before.rfind('\n') + 1; // 0 if there is no newline
    throw read_error(
        1 + static_cast<std::size_t>(std::ranges::count(before, '\n')),
        fmt::format("at byte {}: {}", before.size() - line_start + 1, json::describe_error(result, text)));
  }
  const auto lines = find_element_lines(text);
  operations history;
  for (const auto& element : document.GetArray()) {
    const auto line_number = lines.at(history.size());
    json_line object(element, line_number);
    history.push_back(read_operation(object, line_number));
  }
  return history;
}

} // namespace

operations read_troupe(std::string_view text) {
  if (const auto first = text.find_first_not_of(" \t\r\n"); first != text.npos && text[first] == '[')
    return read_json_array(text);
  operations history;
  json_parser parser;
  for_each_line(text, [&](std::string_view content, std::size_t line_number) {
    json_line line(parser.parse(content, line_number), line_number);
    history.push_back(read_operation(line, line_number));
  });
  return history;
}

} // namespace troupe::history
