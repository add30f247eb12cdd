#include "actors/json/value_reader.hpp"

#include "actors/json/keys.hpp"
#include "protocol/base64.hpp"
#include "protocol/request_entry.hpp"

#include <fmt/format.h>

namespace troupe::json {

void value_reader::fail(decode_error_kind kind, std::string text) {
  if (!error_) {
    error_ = decode_error{kind, std::move(text)};
  }
}

bool value_reader::expect(bool condition, std::string_view name, std::string_view expected) {
  if (!condition) {
    fail(decode_error_kind::wrong_type, fmt::format("{} is not a valid {}", quote_name(name), expected));
  }
  return !failed();
}

const json_value* value_reader::find(const json_value& object, std::string_view name) {
  if (failed()) {
    return nullptr;
  }
  const auto found = object.FindMember(
      json_value(rapidjson::StringRef(name.data(), static_cast<rapidjson::SizeType>(name.size()))));
  if (found == object.MemberEnd()) {
    fail(decode_error_kind::missing_field, fmt::format("{} is missing", quote_name(name)));
    return nullptr;
  }
  return &found->value;
}

void value_reader::read(const json_value& value, std::string_view name, std::uint64_t& out) {
  if (!expect(value.IsNumber(), name, "number")) {
    return;
  }
  if (!value.IsUint64()) {
    fail(decode_error_kind::out_of_range,
         fmt::format("{} is not an integer from 0 to 2^64 - 1", quote_name(name)));
    return;
  }
  out = value.GetUint64();
}

void value_reader::read(const json_value& value, std::string_view name, bool& out) {
  if (expect(value.IsBool(), name, "boolean")) {
    out = value.GetBool();
  }
}

void value_reader::read(const json_value& value, std::string_view name, std::string& out) {
  if (!expect(value.IsString(), name, "string")) {
    return;
  }
  if (auto bytes = parse_base64(text_of(value))) {
    out = std::move(*bytes);
  } else {
    fail(decode_error_kind::out_of_range, fmt::format("{} is not base64", quote_name(name)));
  }
}

void value_reader::read(const json_value& value, std::string_view name, replica_id& out) {
  if (!expect(value.IsString(), name, "string")) {
    return;
  }
  const auto id = parse_replica_id(text_of(value));
  if (!id) {
    fail(decode_error_kind::out_of_range,
         fmt::format("{} contains the invalid replica id {}", quote_name(name), quote_name(text_of(value))));
    return;
  }
  out = *id;
}

void value_reader::read(const json_value& value, std::string_view name, std::vector<replica_id>& out) {
  if (!expect(value.IsArray(), name, "array")) {
    return;
  }
  out.resize(value.Size());
  for (rapidjson::SizeType i = 0; i < value.Size() && !failed(); ++i) {
    read(value[i], name, out[i]);
  }
}

void value_reader::read(const json_value& value, std::string_view name, std::vector<raft::entry_ptr>&) {
  if (expect(value.IsArray(), name, "array")) {
    entries_ = &value;
  }
}

void value_reader::read_entries(append_request& message) {
  if (failed() || entries_ == nullptr) {
    return;
  }
  log_index index = message.previous_index;
  message.entries.reserve(entries_->Size());
  for (const json_value& value : entries_->GetArray()) {
    auto entry = read_entry(value, ++index);
    if (failed()) {
      return;
    }
    message.entries.push_back(std::move(entry));
  }
}

/// [term, [client, MID], args...] or [term, tag, fields...]
raft::entry_ptr value_reader::read_entry(const json_value& value, log_index index) {
  auto entry = std::make_shared<raft::entry>();
  entry->index = index;
  if (!expect(value.IsArray(), "entries", "array of arrays") ||
      !expect(value.Size() >= 2, "entries", "list of entries")) {
    return entry;
  }
  read(value[0], "entry term", entry->term);
  if (value[1].IsArray()) {
    entry->payload = encode_request(read_request(value));
  } else if (expect(value[1].IsString(), "entry type", "string")) {
    entry->payload = read_payload(value, text_of(value[1]));
  }
  return entry;
}

raft::payload value_reader::read_payload(const json_value& items, std::string_view name) {
  if (name == entry_names::no_op) {
    expect(items.Size() == 2, name, "entry");
    return raft::no_op{};
  }
  if (name == entry_names::data) {
    std::string bytes;
    if (expect(items.Size() == 3, name, "entry"))
      read(items[2], name, bytes);
    return raft::entry_data(bytes);
  }
  if (name != entry_names::configuration) {
    fail(decode_error_kind::unknown_type, fmt::format("unknown entry type {}", quote_name(name)));
    return {};
  }
  raft::configuration config;
  if (expect(items.Size() == 4, name, "entry")) {
    read(items[2], "voters", config.voters);
    read(items[3], "learners", config.learners);
  }
  return config;
}

client_request value_reader::read_request(const json_value& items) {
  client_request request;
  const auto& id = items[1];
  constexpr rapidjson::SizeType first_arg = 2;
  if (!expect(id.Size() == 2, "request id", "pair") ||
      !expect(items.Size() > first_arg, "request", "argument list")) {
    return request;
  }
  if (expect(id[0].IsString(), keys::from, "string") && expect(id[1].IsString(), keys::mid, "string"))
    request.id = {std::string(text_of(id[0])), std::string(text_of(id[1]))};
  request.command = read_args(items, first_arg);
  return request;
}

command value_reader::read_args(const json_value& items, rapidjson::SizeType from) {
  std::vector<std::string_view> args;
  for (auto i = from; i < items.Size(); ++i) {
    if (!expect(items[i].IsString(), "command argument", "string")) {
      return {};
    }
    args.push_back(text_of(items[i]));
  }
  return command(args);
}

} // namespace troupe::json
