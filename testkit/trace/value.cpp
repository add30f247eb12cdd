#include "testkit/trace/value.hpp"

#include "actors/json/writer.hpp"
#include "actors/trace/content.hpp"
#include "testkit/trace/json_stream.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <fmt/format.h>

namespace troupe::trace {

namespace {

/// A SAX handler that builds a `value`.
class tree_builder : public rapidjson::BaseReaderHandler<rapidjson::UTF8<>, tree_builder> {
 public:
  tree_builder(std::string_view json, bool skips_payloads)
      : json_(json), copy_(json), stream_(copy_.data()), skips_payloads_(skips_payloads) {}

  value build() && {
    json::sax_reader reader;
    const auto result = json::parse_events<rapidjson::kParseInsituFlag>(reader, stream_, json_.size(), *this);
    return result.IsError() ? value() : std::move(root_);
  }

  bool Null() { return add_scalar("null"); }
  bool Bool(bool flag) { return add_scalar(flag ? "true" : "false"); }
  bool Int64(std::int64_t number) { return add_integer(number); }
  bool Uint64(std::uint64_t number) { return add_integer(number); }
  bool Double(double number) {
    std::string text;
    json::json_writer(text).real(number);
    return add_scalar(text);
  }
  bool String(const char* text, rapidjson::SizeType size, bool /*copy*/) {
    return add_scalar({text, size}, true);
  }
  bool Key(const char* text, rapidjson::SizeType size, bool /*copy*/) {
    constexpr std::size_t usual_members = 4;
    if (skipped_depth_ > 0)
      return true;
    auto& members = open_[depth_ - 1].node->members;
    members.reserve(usual_members);
    members.emplace_back().name.assign(text, size);
    return true;
  }
  bool StartObject() { return open(true); }
  bool StartArray() { return open(false); }
  bool EndObject(rapidjson::SizeType /*count*/) { return close(); }
  bool EndArray(rapidjson::SizeType /*count*/) { return close(); }

 private:
  struct container {
    value* node;
    bool is_object;
  };

  value& next_value() {
    if (depth_ == 0)
      return root_;
    const auto [node, is_object] = open_[depth_ - 1];
    return is_object ? node->members.back().val : node->items.emplace_back();
  }
  bool add_scalar(std::string_view text, bool is_string = false) {
    if (skipped_depth_ == 0) {
      auto& node = next_value();
      node.text = text;
      node.is_string = is_string;
    }
    return true;
  }
  template <class Integer>
  bool add_integer(Integer number) {
    const fmt::format_int text(number);
    return add_scalar({text.data(), text.size()});
  }
  bool is_at_payload() const {
    return depth_ > 0 && open_[depth_ - 1].is_object &&
           std::string_view(open_[depth_ - 1].node->members.back().name) == "payload";
  }
  bool open(bool is_object) {
    if (depth_ + skipped_depth_ == max_nesting_depth)
      return false;
    if (skipped_depth_ == 0 && !(skips_payloads_ && is_at_payload())) {
      auto* const node = &next_value();
      open_[depth_++] = {node, is_object};
    } else if (skipped_depth_++ == 0) {
      skipped_from_ = stream_.Tell() - 1;
    }
    return true;
  }
  bool close() {
    if (skipped_depth_ == 0) {
      if (auto& closed = *open_[--depth_].node; closed.is_typed())
        closed.text = closed.members.front().val.text;
    } else if (--skipped_depth_ == 0) {
      next_value().text = json_.substr(skipped_from_, stream_.Tell() - skipped_from_);
    }
    return true;
  }

  std::string_view json_;
  std::string copy_; ///< the parser overwrites it
  json_stream stream_;
  bool skips_payloads_;
  value root_;
  std::array<container, max_nesting_depth> open_{};
  std::size_t depth_ = 0;
  std::size_t skipped_depth_ = 0; ///< within a payload
  std::size_t skipped_from_ = 0;
};

} // namespace

const value& value::operator[](std::string_view name) const {
  static const auto& empty_value = *new value; // never destroyed: see `scripts/lint`
  for (const auto& [key, node] : members)
    if (key == name)
      return node;
  return empty_value;
}

bool value::has(std::string_view name) const {
  return std::any_of(members.begin(), members.end(), [name](const auto& item) { return item.name == name; });
}

std::uint64_t value::number() const {
  std::uint64_t result = 0;
  std::from_chars(text.data(), text.data() + text.size(), result);
  return result;
}

std::string value::bytes() const { return bytes_of(text); }

bool value::is_typed() const {
  return !members.empty() && members.front().name == "typed" && members.front().val.is_string;
}

std::string value::print() const {
  if (is_typed())
    return text;
  if (is_typed_command())
    return items[0].print() + items[1].text;
  const auto braced = [](const value& node) {
    return node.members.empty() || node.is_typed() ? node.print() : fmt::format("{{{}}}", node.print());
  };
  std::string out;
  if (!members.empty()) {
    for (const auto& [name, node] : members)
      out += fmt::format("{}{}={}", out.empty() ? "" : " ", name, braced(node));
    return out;
  }
  if (!items.empty()) {
    for (const auto& item : items)
      out += fmt::format("{}{}", out.empty() ? "" : ", ", braced(item));
    return fmt::format("[{}]", out);
  }
  if (!is_string)
    return text.empty() ? "[]" : text;
  const bool plain = !text.empty() && std::all_of(text.begin(), text.end(), [](unsigned char ch) {
    return ch > ' ' && ch != '"' && ch != '=' && ch != 0x7F;
  });
  if (plain)
    return text;
  json::string_buffer buffer;
  json::sax_writer<json::string_buffer> writer(buffer);
  writer.String(text.data(), static_cast<rapidjson::SizeType>(text.size()));
  return {buffer.GetString(), buffer.GetSize()};
}

value parse(std::string_view json) { return json.empty() ? value() : tree_builder(json, false).build(); }

value parse_without_payloads(std::string_view json) { return tree_builder(json, true).build(); }

} // namespace troupe::trace
