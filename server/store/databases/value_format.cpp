#include "server/store/databases/value_format.hpp"

#include "server/store/types/byte_string.hpp"

namespace troupe::store {

namespace {

std::uint64_t begin_value(byte_string&, snapshot_parser& in) { return read_string_size(in); }
std::uint64_t begin_value(stream& target, snapshot_parser& in) {
  target.read_header(in);
  return in.number();
}
template <class Collection>
std::uint64_t begin_value(Collection& collection, snapshot_parser& in) {
  collection.read_header(in);
  return read_collection_size(in);
}

} // namespace

bool value_serializer::write_part(const byte_view& str, std::string& out, std::size_t end) {
  if (offset_ == 0)
    write_number(out, str.size());
  const auto available = end - std::min(end, out.size());
  const auto length = std::min(str.size() - offset_, std::max(available, std::size_t{1}));
  str.for_each_piece(offset_, length, [&out](std::string_view piece) { out += piece; });
  offset_ += length;
  return offset_ == str.size();
}

bool value_serializer::write_part(const stream& source, std::string& out, std::size_t end) {
  if (offset_ == 0) {
    source.write_header(out);
    write_number(out, source.size());
  }
  while (offset_ < source.size()) {
    source.write(stream_cursor_, out);
    ++offset_; // advance before breaking, or the next chunk would repeat the header
    if (out.size() >= end)
      break;
  }
  return offset_ == source.size();
}

template <class Collection>
bool value_serializer::write_part(const Collection& collection, std::string& out, std::size_t end) {
  if (offset_ == 0) {
    collection.write_header(out);
    write_number(out, collection.size());
  }
  do // write at least one element, or the next chunk would repeat the count
    collection.write(offset_++, out);
  while (offset_ < collection.size() && out.size() < end);
  return offset_ == collection.size();
}

bool value_serializer::write(std::string& out, std::size_t end) {
  return value_.visit([&](const auto& typed) { return write_part(typed, out, end); });
}

std::uint64_t read_collection_size(snapshot_parser& in) {
  const auto members = in.number();
  if (members == 0)
    in.fail("empty collection");
  return members;
}

std::uint64_t read_value_header(value& target, snapshot_parser& in) {
  return target.visit([&in](auto& typed) { return begin_value(typed, in); });
}

std::uint64_t read_value_members(value& target, snapshot_parser& in, std::uint64_t members_left) {
  return target.visit([&]<class Value>(Value& typed) -> std::uint64_t {
    if constexpr (std::is_same_v<Value, byte_string>) {
      const auto part = in.text_part(members_left);
      typed.write_at(typed.size(), part);
      return part.size();
    } else {
      typed.read(in);
      return in.stopped() ? 0 : 1;
    }
  });
}

} // namespace troupe::store
