#pragma once
// Converts JSON values to message fields. Private to actors/network/json.

#include "actors/network/json/read.hpp"

#include <optional>

namespace troupe::wire {

/// Quotes untrusted text for an error message, truncated and restricted to printable ASCII.
std::string quote(std::string_view text);

inline std::string_view text_of(const json& string) { return {string.GetString(), string.GetStringLength()}; }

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
  bool failed() const { return problem_.has_value(); }
  /// Precondition: failed().
  const decode_error& problem() const { return *problem_; }
  void fail(decode_problem kind, std::string text);

  /// Returns a required member, or nullptr on failure.
  const json* find(const json& object, std::string_view name);

  /// Reads every field in `T::fields()`.
  template <class T>
  void fields(const json& object, T& out) {
    for_each_field(out, [&](std::string_view name, auto& value) {
      if (const json* found = find(object, name)) {
        read(*found, name, value);
      }
    });
  }

  // One overload per field type.
  template <class Meaning>
  void read(const json& value, std::string_view name, number<Meaning>& out) {
    read(value, name, out.value);
  }
  void read(const json& value, std::string_view name, std::uint64_t& out);
  void read(const json& value, std::string_view name, bool& out);
  void read(const json& value, std::string_view name, std::string& out);
  void read(const json& value, std::string_view name, replica_id& out);
  void read(const json& value, std::string_view name, std::vector<replica_id>& out);

  /// Builds a command from the array's strings, starting at index `from`.
  troupe::command words(const json& items, rapidjson::SizeType from);

  /// Only locates the entries. Their indexes depend on `previous_index`, which may be read later.
  void read(const json& value, std::string_view name, std::vector<raft::entry_ptr>& out);
  /// Decodes the entries. Call after `read_fields`.
  void entries(append_request& message);

 private:
  bool expect(bool holds, std::string_view name, std::string_view what);
  raft::entry_ptr entry(const json& value, log_index index);
  raft::payload payload(const json& items, std::string_view name);
  client_request request(const json& items);

  std::optional<decode_error> problem_;
  const json* entries_ = nullptr;
};

} // namespace troupe::wire
