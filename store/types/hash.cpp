#include "store/types/hash.hpp"

#include <array>

namespace troupe::store {

std::optional<std::string_view> hash::find(std::string_view field) const {
  if (table_) {
    const auto* const value = table_->find(field);
    return value ? std::optional(value->view()) : std::nullopt;
  }
  const auto index = packed_.find(field, stride);
  return index < packed_.size() ? std::optional(packed_[index + 1]) : std::nullopt;
}

hash::entry hash::at(std::size_t rank) const {
  return table_ ? entry_of(table_->entries().at(rank))
                : entry{packed_[rank * stride], packed_[rank * stride + 1]};
}

bool hash::put(std::string_view field, std::string_view value) {
  if (!table_ && field.size() <= max_listpack_value && value.size() <= max_listpack_value) {
    if (const auto index = packed_.find(field, stride); index < packed_.size()) {
      packed_.replace(index + 1, value);
      return false;
    }
    if (size() < max_listpack_entries) {
      packed_.insert(packed_.size(), std::array{field, value});
      return true;
    }
  }
  if (!table_)
    convert_to_table();
  return table_->put(field, compact_string(value));
}

bool hash::erase(std::string_view field) {
  if (table_)
    return table_->erase(field);
  const auto index = packed_.find(field, stride);
  if (index == packed_.size())
    return false;
  packed_.erase(index, stride);
  return true;
}

void hash::convert_to_table() {
  table converted;
  for_each([&](const entry& packed) { converted.put(packed.field, compact_string(packed.value)); });
  table_ = boxed(std::move(converted));
  packed_ = {};
}

std::size_t hash::free_step() {
  packed_ = {};
  return table_ ? table_->free_step() : 1;
}

void hash::write(std::size_t index, std::string& out) const {
  const auto [field, value] = at(index);
  write_text(out, field);
  write_text(out, value);
}

void hash::read_header(snapshot_parser& in) {
  if (const auto name = in.text(); name == "hashtable")
    convert_to_table();
  else if (name != "listpack")
    in.fail("unknown encoding");
}

void hash::read(snapshot_parser& in) {
  const auto field = in.text();
  const auto value = in.text();
  if (in.stopped())
    return;
  if (table_) {
    if (!table_->append(field, compact_string(value)))
      in.fail("member out of order");
  } else if (!put(field, value) || table_) {
    in.fail("member does not fit the encoding");
  }
}

} // namespace troupe::store
