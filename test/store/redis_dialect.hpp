#pragma once
// Known differences between Redis 7.0, whose behaviour Troupe implements, and later releases.

#include "store/command_info.hpp"
#include "test/store/real_redis.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <regex>

namespace troupe::test {

/// Tells a differential test what it cannot compare with a given server. Against Redis 7.0 nothing is
/// excluded. The exclusions for later releases were observed with Redis 8.0.
class redis_dialect {
 public:
  explicit redis_dialect(const real_redis& server) : is_newer_(server.version() > reference_version) {}

  /// Whether the server accepts arguments of this command that 7.0 rejects, or the reverse.
  bool parses_differently(const store::command_info& info, const std::vector<std::string>& args) const {
    if (!is_newer_)
      return false;
    if (info.name == "XSETID") // now rejects an id below the largest deleted one
      return true;
    if (info.name == "LPOS") // now rejects a rank that cannot be negated
      return std::find(args.begin(), args.end(), "-9223372036854775808") != args.end();
    if (info.name == "XREAD") // `+` now stands for the last entry
      return std::find(args.begin(), args.end(), "+") != args.end();
    return info.name.starts_with('Z') && std::any_of(args.begin(), args.end(), is_lax_score);
  }

  /// Whether two different RESP replies to a command are both right for their version.
  bool is_known_difference(const store::command_info& info, std::string_view troupe_reply,
                           std::string_view redis_reply) const {
    if (!is_newer_ || !redis_reply.starts_with('-'))
      return false;
    if (info.name == "BITCOUNT" || info.name == "BITPOS") // arguments are now checked before the key lookup
      return redis_reply.starts_with("-ERR");
    const bool has_new_option = info.name == "ZRANK" || info.name == "ZREVRANK";
    const bool is_reworded =
        redis_reply.starts_with("-ERR Unbalanced") || redis_reply.starts_with("-ERR timeout") ||
        redis_reply.starts_with("-ERR The + ID") || redis_reply.starts_with("-ERR invalid cursor");
    return troupe_reply.starts_with('-') && (has_new_option || is_reworded);
  }

  /// Whether XREADGROUP, XCLAIM and XAUTOCLAIM create their consumer even if they deliver nothing.
  bool creates_idle_consumers() const { return is_newer_; }

  /// Removes version-dependent details from a reply as formatted by `format_reply`: the digits of a double
  /// beyond its shortest form, new XINFO fields, and the estimates of a consumer group's position.
  std::string normalize(const std::string& reply) const {
    static const std::regex stream_field(R"re("(active-time|inactive|lag|entries-read)" (nil|-?\d+) )re");
    return is_newer_ ? normalize_doubles(std::regex_replace(reply, stream_field, "")) : reply;
  }

 private:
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

  bool is_newer_;
};

} // namespace troupe::test
