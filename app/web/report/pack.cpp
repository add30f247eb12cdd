#include "app/web/report/pack.hpp"

#include "protocol/invariant.hpp"

#include <zlib.h>

namespace troupe::web {

void column::add(std::int64_t value) {
  // Unsigned subtraction may wrap; the decoder's addition wraps back.
  const auto delta = static_cast<std::int64_t>(static_cast<std::uint64_t>(value) - last_);
  last_ = static_cast<std::uint64_t>(value);
  auto zigzag = (static_cast<std::uint64_t>(delta) << 1U) ^ static_cast<std::uint64_t>(delta >> 63);
  for (; zigzag >= 0x80; zigzag >>= 7U)
    bytes_.push_back(static_cast<char>((zigzag & 0x7fU) | 0x80U));
  bytes_.push_back(static_cast<char>(zigzag));
  ++count_;
}

std::int64_t string_table::intern(std::string_view text) {
  if (text.empty())
    return 0;
  if (const auto found = ids_.find(text); found != ids_.end())
    return found->second;
  strings_.emplace_back(text);
  return ids_[strings_.back()] = std::ssize(strings_) - 1;
}

std::string zlib_compress(std::string_view bytes) {
  auto size = compressBound(bytes.size());
  std::string out(size, '\0');
  const auto status = compress2(reinterpret_cast<Bytef*>(out.data()), &size,
                                reinterpret_cast<const Bytef*>(bytes.data()), bytes.size(), Z_BEST_SPEED);
  require(status == Z_OK, "zlib cannot deflate {} bytes: {}", bytes.size(), status);
  out.resize(size);
  return out;
}

} // namespace troupe::web
