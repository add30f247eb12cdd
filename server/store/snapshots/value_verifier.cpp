#include "server/store/snapshots/value_verifier.hpp"

#include "server/store/databases/value_format.hpp"
#include "server/store/text/numbers.hpp"
#include "server/store/types/collections.hpp"
#include "server/store/types/member_format.hpp"
#include "server/store/types/stream.hpp"

#include <algorithm>

namespace troupe::store {

// ---- duplicate_finder

bool duplicate_finder::add(std::string_view member) {
  if (size_ == max_members || member.size() > max_member_bytes)
    return true;
  auto slot = hash_of(member) % slots_.size();
  for (; slots_[slot] != 0; slot = (slot + 1) % slots_.size())
    if (members_[slots_[slot] - 1U].text == member)
      return false;
  members_[size_] = {member, slot};
  slots_[slot] = static_cast<std::uint16_t>(++size_);
  return true;
}

void duplicate_finder::keep() {
  std::size_t bytes = 0;
  for (auto next = kept_; next < size_; ++next)
    bytes += members_[next].text.size();
  if (bytes == 0)
    return;
  for (auto* out = copies_.emplace_front(bytes, '\0').data(); kept_ < size_; ++kept_) {
    auto& text = members_[kept_].text;
    text = {out, text.copy(out, text.size())};
    out += text.size();
  }
}

void duplicate_finder::clear() {
  while (size_ > 0)
    slots_[members_[--size_].slot] = 0;
  kept_ = 0;
  copies_.clear();
}

// ---- value_verifier

bool value_verifier::begin(std::string_view type) {
  if (type == byte_string::type_name)
    layout_ = layout::string;
  else if (type == list::type_name)
    layout_ = layout::list;
  else if (type == hash::type_name)
    layout_ = layout::hash;
  else if (type == set::type_name)
    layout_ = layout::set;
  else if (type == sorted_set::type_name)
    layout_ = layout::sorted_set;
  else if (type == stream::type_name)
    layout_ = layout::stream;
  else
    return false;
  return true;
}

std::uint64_t value_verifier::read_header(snapshot_parser& in) {
  if (layout_ == layout::string)
    return read_string_size(in);
  members_ = 0;
  previous_.borrow({});
  group_.borrow({});
  duplicates_.clear();
  integers_.clear();
  if (layout_ == layout::stream) {
    stream header;
    header.read_header(in);
    stream_ = {header.last_id};
    return in.number();
  }
  if (layout_ != layout::list)
    read_encoding(in);
  return read_collection_size(in);
}

void value_verifier::read_encoding(snapshot_parser& in) {
  const auto name = in.text();
  if (name == "listpack")
    layout_ = layout_ == layout::hash  ? layout::packed_hash
              : layout_ == layout::set ? layout::packed_set
                                       : layout::packed_sorted_set;
  else if (layout_ == layout::hash && name == expiring_table_encoding)
    layout_ = layout::expiring_hash;
  else if (layout_ == layout::set && name == "intset")
    layout_ = layout::intset;
  else if (name != (layout_ == layout::sorted_set ? "skiplist" : "hashtable"))
    in.fail("unknown encoding");
}

std::uint64_t value_verifier::read_members(snapshot_parser& in, std::uint64_t members_left) {
  if (layout_ == layout::string)
    return members_left - in.text_part(members_left).size();
  for (; members_left > 0 && in.try_parse([&] { read_member(in); }); --members_left)
    ++members_;
  if (members_left > 0) {
    previous_.keep();
    group_.keep();
    duplicates_.keep();
  }
  return members_left;
}

void value_verifier::read_member(snapshot_parser& in) {
  switch (layout_) {
  case layout::hash:
  case layout::packed_hash:
  case layout::expiring_hash:
    return read_field(in);
  case layout::set:
  case layout::packed_set:
  case layout::intset:
    return read_set_member(in);
  case layout::sorted_set:
  case layout::packed_sorted_set:
    return read_scored_member(in);
  case layout::stream:
    return read_stream_record(in);
  default:
    in.text();
  }
}

template <class Collection>
void value_verifier::check_packed(snapshot_parser& in, std::string_view member, std::size_t value_bytes) {
  static_assert(Collection::max_listpack_entries <= duplicate_finder::max_members &&
                Collection::max_listpack_value <= duplicate_finder::max_member_bytes);
  if (members_ == Collection::max_listpack_entries ||
      std::max(member.size(), value_bytes) > Collection::max_listpack_value || !duplicates_.add(member))
    in.fail(member_does_not_fit);
}

void value_verifier::check_hash_order(snapshot_parser& in, std::string_view member) {
  const auto hashed = hash_of(member);
  if (members_ > 0 && (hashed != previous_hash_ ? hashed < previous_hash_ : member <= previous_.view()))
    in.fail(member_out_of_order);
  previous_hash_ = hashed;
  previous_.borrow(member);
}

void value_verifier::check_integer(snapshot_parser& in, std::string_view member) {
  const auto number = parse_integer(member);
  if (!number || members_ == set::max_intset_entries)
    in.fail(member_does_not_fit);
  else if (members_ > 0 && *number <= integers_.back())
    in.fail(std::ranges::binary_search(integers_, *number) ? member_does_not_fit : member_out_of_order);
  else
    integers_.push_back(*number);
}

void value_verifier::read_field(snapshot_parser& in) {
  const auto field = in.text();
  const auto text = in.text();
  if (has_field_expiries())
    read_expiry(in);
  if (in.stopped())
    return;
  if (layout_ == layout::packed_hash)
    check_packed<hash>(in, field, text.size());
  else
    check_hash_order(in, field);
}

void value_verifier::read_set_member(snapshot_parser& in) {
  const auto member = in.text();
  if (in.stopped())
    return;
  if (layout_ == layout::packed_set)
    check_packed<set>(in, member);
  else if (layout_ == layout::intset)
    check_integer(in, member);
  else
    check_hash_order(in, member);
}

void value_verifier::read_scored_member(snapshot_parser& in) {
  const auto score = read_score(in);
  const auto member = in.text();
  if (in.stopped())
    return;
  if (members_ > 0 && (score != previous_score_ ? score < previous_score_ : member <= previous_.view()))
    in.fail(member_out_of_order);
  else if (layout_ == layout::packed_sorted_set)
    check_packed<sorted_set>(in, member);
  else if (!duplicates_.add(member))
    in.fail(member_does_not_fit);
  previous_score_ = score;
  previous_.borrow(member);
}

// ---- streams

void value_verifier::read_stream_record(snapshot_parser& in) {
  using enum stream_format::record_kind;
  const auto kind = stream_format::read_kind(in);
  if (kind == entry)
    read_stream_entry(in);
  else if (kind == group)
    read_group(in);
  else if (!stream_.has_group)
    in.fail(stream_format::out_of_order);
  else if (kind == consumer)
    read_consumer(in);
  else
    read_delivery(in);
}

void value_verifier::read_stream_entry(snapshot_parser& in) {
  const auto id = stream_format::read_id(in);
  stream_format::read_fields(in, [](std::string_view) {});
  if (in.stopped())
    return;
  if (stream_.has_group || id > stream_.last_id || stream_.previous_id >= id)
    in.fail(stream_format::out_of_order);
  stream_.previous_id = id;
}

void value_verifier::read_group(snapshot_parser& in) {
  const auto name = stream_format::read_group(in).name;
  if (in.stopped())
    return;
  if (stream_.has_group && name <= group_.view())
    in.fail(stream_format::out_of_order);
  stream_ = {.last_id = stream_.last_id, .has_group = true};
  group_.borrow(name);
}

void value_verifier::read_consumer(snapshot_parser& in) {
  const auto name = stream_format::read_consumer(in).name;
  if (in.stopped())
    return;
  if (stream_.previous_id || (stream_.consumers > 0 && name <= previous_.view()))
    in.fail(stream_format::out_of_order);
  ++stream_.consumers;
  previous_.borrow(name);
}

void value_verifier::read_delivery(snapshot_parser& in) {
  const auto pending = stream_format::read_delivery(in);
  if (in.stopped())
    return;
  if (pending.consumer_rank >= stream_.consumers || stream_.previous_id >= pending.id)
    in.fail(stream_format::out_of_order);
  stream_.previous_id = pending.id;
}

} // namespace troupe::store
