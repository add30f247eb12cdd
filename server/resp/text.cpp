#include "server/resp/text.hpp"

#include "server/store/text/glob.hpp"

namespace troupe::resp {

bool matches_ignore_case(std::string_view pattern, std::string_view name) {
  constexpr std::size_t max_pattern_bytes = 1'024; // the caller repeats this for hundreds of names
  if (pattern.size() > max_pattern_bytes)
    return false;
  std::string lowercase(pattern);
  std::transform(lowercase.begin(), lowercase.end(), lowercase.begin(), to_lower);
  return store::glob_matcher().matches(lowercase, name).value_or(false);
}

} // namespace troupe::resp
