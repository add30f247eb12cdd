#include "server/store/types/set.hpp"

#include "server/store/text/numbers.hpp"
#include "server/store/types/member_format.hpp"

namespace troupe::store {

namespace {

/// Compares integers in canonical decimal form without parsing them.
bool is_smaller_integer(std::string_view left, std::string_view right) {
  const bool is_negative = left.front() == '-';
  if (is_negative != (right.front() == '-'))
    return is_negative;
  if (is_negative)
    std::swap(left, right);
  return left.size() != right.size() ? left.size() < right.size() : left < right;
}

} // namespace

std::size_t set::intset_lower_bound(std::string_view integer) const {
  return packed_.partition_point(
      [&](std::string_view member) { return is_smaller_integer(member, integer); });
}

std::size_t set::packed_index(std::string_view member) const {
  if (!is_intset_)
    return packed_.find(member);
  const auto index = parse_integer(member) ? intset_lower_bound(member) : packed_.size();
  return index < packed_.size() && packed_[index] == member ? index : packed_.size();
}

bool set::put(std::string_view member) {
  if (table_)
    return table_->put(member);
  if (contains(member))
    return false;
  is_intset_ = is_intset_ && parse_integer(member);
  if (is_intset_ && size() < max_intset_entries) {
    packed_.insert(intset_lower_bound(member), member);
  } else if (size() < max_listpack_entries && member.size() <= max_listpack_value) {
    packed_.insert(size(), member);
  } else {
    convert_to_table();
    table_->put(member);
  }
  return true;
}

bool set::erase(std::string_view member) {
  if (table_)
    return table_->erase(member);
  const auto index = packed_index(member);
  if (index == packed_.size())
    return false;
  packed_.erase(index);
  return true;
}

void set::erase_at(std::size_t rank) {
  if (table_)
    table_->erase(hashed_key(table_->entries().at(rank).key).view());
  else
    packed_.erase(rank);
}

void set::convert_to_table() {
  table converted;
  for_each([&](std::string_view member) { converted.put(member); });
  table_ = boxed(std::move(converted));
  packed_ = {};
}

std::size_t set::free_step() {
  packed_ = {};
  return table_ ? table_->free_step() : 1;
}

void set::read_header(snapshot_parser& in) {
  if (const auto name = in.text(); name == "hashtable")
    convert_to_table();
  else if (name == "listpack")
    is_intset_ = false;
  else if (name != "intset")
    in.fail("unknown encoding");
}

void set::read(snapshot_parser& in) {
  const auto member = in.text();
  if (in.stopped())
    return;
  if (table_) {
    if (!table_->append(member))
      in.fail(member_out_of_order);
  } else if (const auto expected = encoding(); !put(member) || encoding() != expected) {
    in.fail(member_does_not_fit);
  } else if (at(size() - 1) != member) {
    in.fail(member_out_of_order);
  }
}

} // namespace troupe::store
