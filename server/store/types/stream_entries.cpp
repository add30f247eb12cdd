#include "server/store/types/stream_entries.hpp"

namespace troupe::store {

namespace {

constexpr std::size_t max_varint_bytes = 10;

/// Returns the position after the number.
char* put_varint(char* out, std::uint64_t number) {
  for (; number > 0x7F; number >>= 7U)
    *out++ = static_cast<char>(0x80U | (number & 0x7FU));
  *out++ = static_cast<char>(number);
  return out;
}

std::uint64_t take_varint(std::string_view& in) {
  std::uint64_t number = 0;
  for (unsigned shift = 0;; shift += 7) {
    const auto byte = static_cast<unsigned char>(in.front());
    in.remove_prefix(1);
    number |= std::uint64_t{byte & 0x7FU} << shift;
    if (byte <= 0x7F)
      return number;
  }
}

} // namespace

std::string_view stream_fields::next() {
  expects(!empty());
  const auto size = take_varint(rest_);
  const auto text = rest_.substr(0, size);
  rest_.remove_prefix(size);
  return text;
}

std::size_t stream_fields::count() const {
  std::size_t total = 0;
  for (auto remaining = *this; !remaining.empty(); ++total)
    remaining.next();
  return total;
}

stream_entry stream_entries::unpack(std::string_view element) {
  const auto ms = take_varint(element);
  const auto sequence = take_varint(element);
  return {{ms, sequence}, stream_fields(element)};
}

std::size_t stream_entries::rank(stream_id id) const {
  return elements_.partition_point([id](std::string_view element) { return unpack(element).id < id; });
}

std::optional<stream_entry> stream_entries::find(stream_id id) const {
  const auto index = rank(id);
  if (index == size())
    return std::nullopt;
  const auto entry = at(index);
  return entry.id == id ? std::optional(entry) : std::nullopt;
}

void stream_entries::append(stream_id id, std::span<const std::string_view> fields) {
  auto max_bytes = 2 * max_varint_bytes;
  for (const auto text : fields)
    max_bytes += max_varint_bytes + text.size();
  const auto buffer = std::make_unique_for_overwrite<char[]>(max_bytes);
  auto* end = put_varint(put_varint(buffer.get(), id.ms), id.sequence);
  for (const auto text : fields)
    end = std::copy(text.begin(), text.end(), put_varint(end, text.size()));
  append_packed({buffer.get(), end});
}

bool stream_entries::erase(stream_id id) {
  const auto index = rank(id);
  if (index == size() || at(index).id != id)
    return false;
  elements_.erase(index);
  return true;
}

stream_entries stream_entries::trim_front(std::size_t count) {
  stream_entries front;
  front.elements_ = elements_.trim_front(count);
  return front;
}

} // namespace troupe::store
