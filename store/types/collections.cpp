#include "store/types/collections.hpp"

#include "store/numbers.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

namespace troupe::store {

namespace {

// The default Redis thresholds for the compact encodings.
constexpr std::size_t hash_max_listpack_entries = 512;
constexpr std::size_t set_max_intset_entries = 512;
constexpr std::size_t zset_max_listpack_entries = 128;
constexpr std::size_t max_listpack_value = 64;

constexpr const char* member_out_of_order = "member out of order";

} // namespace

std::string_view hash::encoding() const {
  const auto is_short = [](const auto& element) {
    return element.key.bytes.size() <= max_listpack_value && element.value.size() <= max_listpack_value;
  };
  return size() <= hash_max_listpack_entries && std::all_of(entries().begin(), entries().end(), is_short)
             ? "listpack"
             : "hashtable";
}

void hash::write(std::size_t index, std::string& out) const {
  const auto& field = entries().at(index);
  write_text(out, field.key.view());
  write_text(out, field.value.view());
}

void hash::read(snapshot_parser& in) {
  const auto field = in.text();
  const auto value = in.text();
  if (!in.stopped() && !append(field, compact_string(value)))
    in.fail(member_out_of_order);
}

std::string_view set::encoding() const {
  const auto is_integer = [](const auto& element) { return parse_integer(element.key.view()).has_value(); };
  return size() <= set_max_intset_entries && std::all_of(entries().begin(), entries().end(), is_integer)
             ? "intset"
             : "hashtable";
}

void set::write(std::size_t index, std::string& out) const {
  write_text(out, entries().at(index).key.view());
}

void set::read(snapshot_parser& in) {
  const auto member = in.text();
  if (!in.stopped() && !append(member))
    in.fail(member_out_of_order);
}

void list::insert(std::size_t index, std::string_view element) {
  compact_string stored(element);
  heap_bytes_ += stored.heap_bytes();
  elements_.insert_at(index, {{}, std::move(stored)});
}

void list::replace(std::size_t index, std::string_view element) {
  auto& slot = elements_.mutable_at(index).value;
  heap_bytes_ -= slot.heap_bytes();
  slot = compact_string(element);
  heap_bytes_ += slot.heap_bytes();
}

void list::erase(std::size_t index) {
  heap_bytes_ -= elements_.at(index).value.heap_bytes();
  elements_.erase_at(index);
}

void list::read(snapshot_parser& in) {
  const auto element = in.text();
  if (!in.stopped())
    insert(size(), element);
}

std::size_t sorted_set::rank(std::string_view member) const {
  const auto* const found = scores_.entries().find(hashed_key_view(member));
  return ranks_.rank(scored_member{found->value, found->key.bytes});
}

bool sorted_set::put(std::string_view member, double score) {
  score += 0.0; // normalizes -0 to +0
  const hashed_key_view view(member);
  if (const auto* const old = scores_.entries().find(view))
    ranks_.erase(scored_member{old->value, old->key.bytes});
  const bool is_new = scores_.put(member, score);
  ranks_.insert({score, scores_.entries().find(view)->key.bytes}); // both trees share a long member's buffer
  return is_new;
}

bool sorted_set::erase(std::string_view member) {
  const auto* const found = scores_.entries().find(hashed_key_view(member));
  if (!found)
    return false;
  ranks_.erase(scored_member{found->value, found->key.bytes});
  return scores_.erase(member);
}

std::size_t sorted_set::bytes() const { return scores_.bytes() + size() * sizeof(scored_member) * 3 / 2; }

std::size_t sorted_set::free_step() {
  return scores_.size() > 0 ? scores_.free_step() : ranks_.free_step([](unit) {});
}

std::string_view sorted_set::encoding() const {
  const auto is_short = [](const auto& element) { return element.key.member.size() <= max_listpack_value; };
  return size() <= zset_max_listpack_entries && std::all_of(ranks_.begin(), ranks_.end(), is_short)
             ? "listpack"
             : "skiplist";
}

void sorted_set::write(std::size_t index, std::string& out) const {
  const auto& [score, member] = ranks_.at(index).key;
  std::array<char, 32> digits;
  const auto* const end = std::to_chars(digits.data(), digits.data() + digits.size(), score).ptr;
  write_text(out, {digits.data(), static_cast<std::size_t>(end - digits.data())});
  write_text(out, member.view());
}

void sorted_set::read(snapshot_parser& in) {
  const auto digits = in.text();
  const auto member = in.text();
  if (in.stopped())
    return;
  const auto score = parse_double(digits);
  if (!score) {
    in.fail("invalid score");
    return;
  }
  if (scores_.contains(member) ||
      (size() > 0 && ranks_.at(size() - 1).key >= scored_member{*score, compact_string(member)})) {
    in.fail(member_out_of_order);
    return;
  }
  put(member, *score);
}

} // namespace troupe::store
