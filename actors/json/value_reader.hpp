#pragma once
// Converts JSON values to message fields. Private to actors/json.

#include "actors/json/decode.hpp"
#include "protocol/quote.hpp"

#include <optional>

namespace troupe::json {

/// Quotes a name for an error message. Three of them must fit into one short line, whatever a sender puts
/// there.
inline std::string quote_name(std::string_view name) { return quote_bytes(name, 20); }

inline std::string_view text_of(const json_value& string) {
  return {string.GetString(), string.GetStringLength()};
}

/// Calls `visit` with a default-constructed alternative whose `type_name` is `name`. Returns false if there
/// is none.
template <class Variant, std::size_t I = 0, class Visit>
bool with_alternative(std::string_view name, Visit&& visit) {
  if constexpr (I == std::variant_size_v<Variant>) {
    return false;
  } else {
    using alternative = std::variant_alternative_t<I, Variant>;
    if (alternative::type_name == name) {
      visit(alternative{});
      return true;
    }
    return with_alternative<Variant, I + 1>(name, visit);
  }
}

/// Reads values with a sticky error: after the first failure, further reads do nothing.
class value_reader {
 public:
  bool failed() const { return error_.has_value(); }
  /// Precondition: failed().
  const decode_error& error() const { return *error_; }
  void fail(decode_error_kind kind, std::string text);

  /// Returns a required member, or nullptr on failure.
  const json_value* find(const json_value& object, std::string_view name);

  /// Reads every field that `T` lists.
  template <class T>
  void read_fields(const json_value& object, T& out) {
    for_each_field(out, [&](std::string_view name, auto& value) {
      if (const json_value* found = find(object, name)) {
        read(*found, name, value);
      }
    });
  }

  // One overload per field type.
  template <class Meaning>
  void read(const json_value& value, std::string_view name, strong_uint<Meaning>& out) {
    read(value, name, out.value);
  }
  void read(const json_value& value, std::string_view name, std::uint64_t& out);
  void read(const json_value& value, std::string_view name, bool& out);
  /// Reads binary data, which is sent as base64.
  void read(const json_value& value, std::string_view name, std::string& out);
  void read(const json_value& value, std::string_view name, replica_id& out);
  void read(const json_value& value, std::string_view name, std::vector<replica_id>& out);

  /// Builds a command from the array's strings, starting at index `from`.
  troupe::command read_args(const json_value& items, rapidjson::SizeType from);

  /// Only locates the entries. Their indexes depend on `previous_index`, which may be read later.
  void read(const json_value& value, std::string_view name, std::vector<raft::entry_ptr>& out);
  /// Decodes the entries. Call after `read_fields`.
  void read_entries(append_request& message);

 private:
  bool expect(bool condition, std::string_view name, std::string_view expected);
  raft::entry_ptr read_entry(const json_value& value, log_index index);
  raft::payload read_payload(const json_value& items, std::string_view name);
  client_request read_request(const json_value& items);

  std::optional<decode_error> error_;
  const json_value* entries_ = nullptr;
};

} // namespace troupe::json
