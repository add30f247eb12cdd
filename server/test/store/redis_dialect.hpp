#pragma once
// Known differences between Valkey 8, whose behaviour Troupe implements, and other servers.

#include "server/store/dispatch/command_info.hpp"
#include "server/test/store/real_redis.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <regex>

namespace troupe::test {

/// Tells a differential test what it cannot compare with a given server. The exclusions were observed with
/// Redis 7.0, Redis 8 and Valkey 9.
class redis_dialect {
 public:
  explicit redis_dialect(const real_redis& server)
      : is_older_(server.version() < reference_version), is_valkey_(server.is_valkey()) {}

  /// Whether the server rejects arguments of this command that Troupe accepts, or the reverse.
  bool parses_differently(const store::command_info& info, const std::vector<std::string>& args) const {
    const auto has = [&](std::string_view arg) { return std::ranges::find(args, arg) != args.end(); };
    if (!is_valkey_ && (has("IFEQ") || has("NOSCORES") || (info.name == "BITCOUNT" && args.size() == 3)))
      return true;
    if (has_fields_argument(info)) {
      // Valkey does not check the keyword, and Redis has other limits and events for a time that has passed.
      return is_valkey_ ? !has("FIELDS") || is_field_option(args.back())
                        : has("0") || has("9223372036854775807") || is_field_option(args.back()) ||
                              (info.name == "HSETEX" && (has("NX") || has("XX")));
    }
    if (!is_older_)
      return info.name.starts_with('Z') && std::ranges::any_of(args, is_lax_score);
    return has("NOVALUES") || (info.name == "XREAD" && has("+")) ||
           ((info.name == "ZRANK" || info.name == "ZREVRANK") && args.size() > 3);
  }

  /// Whether the server words this error of Troupe differently, or does not have it. It must then not get the
  /// command, which it might execute.
  bool lacks_error(const store::command_info& info, std::string_view error) const {
    if (!is_valkey_ && contains_any(error, {"ERR unknown type name", "ERR Unbalanced"}))
      return true;
    if (has_fields_argument(info))
      return !is_valkey_;
    if (contains_any(error, {"could not decode requested"})) // reworded in Valkey 9
      return is_valkey_;
    if (info.name == "BITCOUNT" || info.name == "BITPOS") // the order of the checks differs
      return !is_valkey_ && error.starts_with("-ERR");
    return is_older_ &&
           (contains_any(error, {"current max_deleted_entry_id", "ERR The + ID", "timeout is out of"}) ||
            ((info.name == "LPOS" || info.name == "LREM") && contains_any(error, {"value must between"})));
  }

  /// Whether this reply of the server is an error that Troupe words differently, or does not have.
  bool is_foreign_error(std::string_view command, std::string_view reply) const {
    if (is_valkey_ && command == "GETEX") // Valkey 9 checks the time before the key
      return reply.starts_with("-ERR");
    if (is_valkey_ && contains_any(reply, {"script: on "})) // Valkey 9 omits the SHA1
      return true;
    return (!is_older_ && contains_any(reply, {"ERR invalid cursor", "ERR timeout is out of"})) ||
           contains_any(reply, {"redis lib", "calling Redis command", "Unknown Redis command", "ERR redis.",
                                "to redis.acl_check_cmd", "Invalid debug level", "This Valkey command"});
  }

  /// The name that Troupe gives to an event of the server. Valkey 9 reports a TTL in the past as an expiry.
  std::string event_name(std::string_view name) const {
    return std::string(is_valkey_ && name == "expired" ? "del" : name);
  }

  /// Whether XREADGROUP, XCLAIM and XAUTOCLAIM create their consumer even if they deliver nothing.
  bool creates_idle_consumers() const { return !is_older_; }

  /// Removes version-dependent details from a reply as formatted by `format_reply`: the estimates of a
  /// consumer group's position, and before 7.2 the new XINFO fields and the surplus digits of a double.
  /// Redis 8 writes coordinates in their shortest form, and Valkey with 17 decimals.
  std::string normalize(const std::string& reply) const {
    static const std::regex estimate(R"re("(lag|entries-read)" (nil|-?\d+) )re");
    static const std::regex new_field(R"re("(active-time|inactive)" (~|-?\d+) )re");
    const auto rest = std::regex_replace(reply, estimate, "");
    return is_older_    ? normalize_doubles(std::regex_replace(rest, new_field, ""))
           : is_valkey_ ? rest
                        : normalize_coordinates(rest);
  }

 private:
  static bool contains_any(std::string_view reply, std::initializer_list<std::string_view> texts) {
    return std::ranges::any_of(texts, [&](auto text) { return reply.find(text) != std::string_view::npos; });
  }

  static bool has_fields_argument(const store::command_info& info) {
    return contains_any(info.arguments, {"FIELDS"});
  }
  static bool is_field_option(const std::string& arg) {
    return contains_any(arg, {"NX", "XX", "GT", "LT", "KEEPTTL", "PERSIST"});
  }

  static bool is_lax_score(const std::string& arg) {
    return arg.empty() || arg == "(" || arg.starts_with(' ') || arg.starts_with("( ");
  }

  static std::string normalize_doubles(std::string rest) {
    static const std::regex number(R"(\d+(\.\d+)?e[-+]\d+|\d+\.\d+|\d{17,})");
    std::string result;
    for (std::smatch match; std::regex_search(rest, match, number); rest = match.suffix())
      result += fmt::format("{}{}", match.prefix().str(), std::strtod(match.str().c_str(), nullptr));
    return result + rest;
  }

  static std::string normalize_coordinates(std::string rest) {
    static const std::regex position(R"(\[(-?\d+\.[-\de]+) (-?\d+\.[-\de]+)\])");
    std::string result;
    for (std::smatch match; std::regex_search(rest, match, position); rest = match.suffix())
      result +=
          fmt::format("{}[{:.17f} {:.17f}]", match.prefix().str(), std::stod(match[1]), std::stod(match[2]));
    return result + rest;
  }

  bool is_older_; ///< before Redis 7.2
  bool is_valkey_;
};

} // namespace troupe::test
