#include "server/store/rdb/codes.hpp"
#include "server/store/text/ascii.hpp"

#include <fmt/format.h>
#include <isa-l/crc64.h>

namespace troupe::store::rdb {

std::optional<dialect> parse_dialect(std::string_view name) {
  for (const auto known : {dialect::portable, dialect::redis, dialect::valkey})
    if (equals_ignore_case(name, to_string(known)))
      return known;
  return std::nullopt;
}

std::string quote_key(std::string_view key) {
  constexpr std::size_t max_bytes = 256;
  std::string quoted = "'";
  for (const char byte : key.substr(0, max_bytes))
    if (byte >= ' ' && byte <= '~' && byte != '\\')
      quoted += byte;
    else
      quoted += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
  return quoted + (key.size() > max_bytes ? "...'" : "'");
}

std::uint64_t crc64(std::uint64_t crc, std::string_view bytes) {
  if (bytes.empty())
    return crc;
  // ISA-L inverts the value before and after; Redis does not.
  return ~crc64_jones_refl(~crc, reinterpret_cast<const unsigned char*>(bytes.data()), bytes.size());
}

} // namespace troupe::store::rdb
