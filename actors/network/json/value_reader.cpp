#include "actors/network/json/value_reader.hpp"

#include "actors/network/json/keys.hpp"

#include <fmt/format.h>

namespace troupe::wire {

std::string quote(std::string_view text) {
  constexpr std::size_t enough = 40;
  std::string line = "\"";
  for (const char c : text.substr(0, enough)) {
    line += c >= ' ' && c <= '~' ? c : '?';
  }
  return line + (text.size() > enough ? "...\"" : "\"");
}

void value_reader::fail(decode_problem kind, std::string text) {
  if (!problem_) {
    problem_ = decode_error{kind, std::move(text)};
  }
}

bool value_reader::expect(bool holds, std::string_view name, std::string_view what) {
  if (!holds) {
    fail(decode_problem::wrong_type, fmt::format("{} is not a valid {}", quote(name), what));
  }
  return !failed();
}

const json* value_reader::find(const json& object, std::string_view name) {
  if (failed()) {
    return nullptr;
  }
  const auto found = object.FindMember(
      json(rapidjson::StringRef(name.data(), static_cast<rapidjson::SizeType>(name.size()))));
  if (found == object.MemberEnd()) {
    fail(decode_problem::missing_field, fmt::format("{} is missing", quote(name)));
    return nullptr;
  }
  return &found->value;
}

void value_reader::read(const json& value, std::string_view name, std::uint64_t& out) {
  if (!expect(value.IsNumber(), name, "number")) {
    return;
  }
  if (!value.IsUint64()) {
    fail(decode_problem::out_of_range, fmt::format("{} is not an integer from 0 to 2^64 - 1", quote(name)));
    return;
  }
  out = value.GetUint64();
}

void value_reader::read(const json& value, std::string_view name, bool& out) {
  if (expect(value.IsBool(), name, "boolean")) {
    out = value.GetBool();
  }
}

void value_reader::read(const json& value, std::string_view name, std::string& out) {
  if (expect(value.IsString(), name, "string")) {
    out = text_of(value);
  }
}

void value_reader::read(const json& value, std::string_view name, replica_id& out) {
  if (!expect(value.IsString(), name, "string")) {
    return;
  }
  const auto id = parse_replica_id(text_of(value));
  if (!id) {
    fail(decode_problem::out_of_range,
         fmt::format("{} contains the invalid replica id {}", quote(name), quote(text_of(value))));
    return;
  }
  out = *id;
}

void value_reader::read(const json& value, std::string_view name, std::vector<replica_id>& out) {
  if (!expect(value.IsArray(), name, "array")) {
    return;
  }
  out.resize(value.Size());
  for (rapidjson::SizeType i = 0; i < value.Size() && !failed(); ++i) {
    read(value[i], name, out[i]);
  }
}

void value_reader::read(const json& value, std::string_view name, std::vector<raft::entry_ptr>&) {
  if (expect(value.IsArray(), name, "array")) {
    entries_ = &value;
  }
}

void value_reader::entries(append_request& message) {
  if (failed() || entries_ == nullptr) {
    return;
  }
  log_index index = message.previous_index;
  message.entries.reserve(entries_->Size());
  for (const json& value : entries_->GetArray()) {
    auto made = entry(value, ++index);
    if (failed()) {
      return;
    }
    message.entries.push_back(std::move(made));
  }
}

/// [term, [client, MID], args...] or [term, tag, fields...]
raft::entry_ptr value_reader::entry(const json& value, log_index index) {
  auto made = std::make_shared<raft::entry>();
  made->index = index;
  if (!expect(value.IsArray(), "entries", "array of arrays") ||
      !expect(value.Size() >= 2, "entries", "list of entries")) {
    return made;
  }
  read(value[0], "entry term", made->term);
  if (value[1].IsArray()) {
    made->payload = request(value);
  } else if (expect(value[1].IsString(), "entry type", "string")) {
    made->payload = payload(value, text_of(value[1]));
  }
  return made;
}

raft::payload value_reader::payload(const json& items, std::string_view name) {
  if (name == entry_names::no_op) {
    expect(items.Size() == 2, name, "entry");
    return raft::no_op{};
  }
  if (name != entry_names::configuration) {
    fail(decode_problem::unknown_type, fmt::format("unknown entry type {}", quote(name)));
    return {};
  }
  raft::configuration c;
  if (expect(items.Size() == 4, name, "entry")) {
    read(items[2], "voters", c.voters);
    read(items[3], "learners", c.learners);
  }
  return c;
}

client_request value_reader::request(const json& items) {
  client_request r;
  const auto& id = items[1];
  constexpr rapidjson::SizeType first_word = 2;
  if (!expect(id.Size() == 2, "request id", "pair") ||
      !expect(items.Size() > first_word, "request", "argument list")) {
    return r;
  }
  read(id[0], keys::from, r.id.client);
  read(id[1], keys::mid, r.id.mid);
  r.command = words(items, first_word);
  return r;
}

command value_reader::words(const json& items, rapidjson::SizeType from) {
  std::vector<std::string_view> all;
  for (auto i = from; i < items.Size(); ++i) {
    if (!expect(items[i].IsString(), "command argument", "string")) {
      return {};
    }
    all.push_back(text_of(items[i]));
  }
  return command(all);
}

} // namespace troupe::wire
