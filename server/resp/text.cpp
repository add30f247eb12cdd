#include "server/resp/text.hpp"

#include "server/store/text/glob.hpp"

namespace troupe::resp {

bool matches_ignore_case(std::string_view pattern, std::string_view name) {
  constexpr std::size_t max_pattern_bytes = 1'024; // the caller repeats this for hundreds of names
  if (pattern.size() > max_pattern_bytes)
    return false;
  return store::glob_matcher().matches(store::to_lower(pattern), name).value_or(false);
}

bool is_loopback(std::string_view address) {
  constexpr std::string_view mapped = "::ffff:"; // an IPv4 address in an IPv6 socket
  if (address.starts_with('['))
    address = address.substr(1, address.find(']') - 1);
  if (address == "::1")
    return true;
  if (address.starts_with(mapped))
    address.remove_prefix(mapped.size());
  return address.starts_with("127.") && address.find_first_not_of("0123456789.:") == std::string_view::npos;
}

} // namespace troupe::resp
