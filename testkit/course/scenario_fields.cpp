#include "testkit/course/scenario_fields.hpp"

#include "actors/json/reading.hpp"
#include "protocol/quote.hpp"
#include "testkit/course/scenario.hpp"

#include <algorithm>
#include <fmt/format.h>
#include <set>
#include <vector>

namespace troupe::course {

namespace {

std::string_view text_of(const json::json_value& string) {
  return {string.GetString(), string.GetStringLength()};
}

/// Formats a byte offset as 1-based `line:column`.
std::string line_and_column(std::string_view text, std::size_t offset) {
  const auto before = text.substr(0, std::min(offset, text.size()));
  const auto line = 1 + std::count(before.begin(), before.end(), '\n');
  const auto newline = before.rfind('\n');
  return fmt::format("{}:{}", line, newline == before.npos ? before.size() + 1 : before.size() - newline);
}

} // namespace

json::json_document parse_json(std::string_view text, const std::string& origin, const char* kind) {
  json::json_document document;
  if (const auto result = json::parse_document(document, text); result.IsError())
    throw scenario_error(fmt::format("{}:{}: a {} must be JSON: {}", origin,
                                     line_and_column(text, result.Offset()), kind,
                                     json::describe_error(result, text)));
  return document;
}

scenario_fields::scenario_fields(const json::json_value& object, std::string origin, std::string path,
                                 const char* kind)
    : object_(object), origin_(std::move(origin)), path_(std::move(path)), kind_(kind) {
  if (!object_.IsObject())
    throw scenario_error(fmt::format("{}: {} must be an object", origin_,
                                     path_.empty() ? fmt::format("the {}", kind_) : path_));
}

void scenario_fields::allow_only(std::initializer_list<std::string_view> names) const {
  std::set<std::string_view> seen;
  for (const auto& member : object_.GetObject()) {
    const auto name = text_of(member.name);
    if (std::find(names.begin(), names.end(), name) == names.end())
      reject(printable(name), fmt::format("is not a field of a {}", kind_));
    if (!seen.insert(name).second)
      reject(name, "is duplicated");
  }
}

bool scenario_fields::has(std::string_view name) const { return object_.HasMember(std::string(name)); }

const json::json_value& scenario_fields::at(std::string_view name) const {
  const auto found = object_.FindMember(std::string(name));
  if (found == object_.MemberEnd())
    reject(name, "is missing");
  return found->value;
}

double scenario_fields::number(std::string_view name, double low, double high, double fallback) const {
  return has(name) ? number(name, low, high) : fallback;
}

double scenario_fields::number(std::string_view name, double low, double high) const {
  const auto& value = at(name);
  if (const auto error = validate_number(value, low, high); !error.empty())
    reject(name, error);
  return value.GetDouble();
}

std::uint64_t scenario_fields::count(std::string_view name, std::uint64_t low, std::uint64_t high) const {
  const auto& value = at(name);
  if (!value.IsUint64() || value.GetUint64() < low || value.GetUint64() > high)
    reject(name, fmt::format("must be an integer from {} to {}", low, high));
  return value.GetUint64();
}

scenario_fields scenario_fields::child(std::string_view name) const {
  return {at(name), origin_, path_.empty() ? std::string(name) : fmt::format("{}.{}", path_, name), kind_};
}

void scenario_fields::reject(std::string_view name, const std::string& error) const {
  throw scenario_error(fmt::format("{}: {}{}{} {}", origin_, path_, path_.empty() ? "" : ".", name, error));
}

std::string validate_number(const json::json_value& value, double low, double high) {
  if (!value.IsNumber() || !(value.GetDouble() >= low) || !(value.GetDouble() <= high))
    return fmt::format("must be a number from {} to {}", low, high);
  return {};
}

} // namespace troupe::course
