#include "store/types/types.hpp"

#include "store/numbers.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>

namespace troupe::kv {

namespace {

// The default Redis thresholds for the compact encodings.
constexpr std::size_t most_in_small_hash = 512;
constexpr std::size_t most_in_small_set = 512;
constexpr std::size_t most_in_small_sorted_set = 128;
constexpr std::size_t longest_in_small = 64;

constexpr const char* not_in_order = "member out of order";

} // namespace

std::string_view hash::encoding() const {
  const auto is_short = [](const auto& e) {
    return e.key.bytes.size() <= longest_in_small && e.value.size() <= longest_in_small;
  };
  return size() <= most_in_small_hash && std::all_of(all().begin(), all().end(), is_short) ? "listpack"
                                                                                           : "hashtable";
}

void hash::write(std::size_t n, std::string& out) const {
  const auto& field = all().at(n);
  write_text(out, field.key.view());
  write_text(out, field.value.view());
}

void hash::read(snapshot_text& in) {
  const auto field = in.text();
  const auto value = in.text();
  if (!in.stopped() && !append(field, text(value)))
    in.fail(not_in_order);
}

std::string_view set::encoding() const {
  const auto is_integer = [](const auto& e) { return parse_integer(e.key.view()).has_value(); };
  return size() <= most_in_small_set && std::all_of(all().begin(), all().end(), is_integer) ? "intset"
                                                                                            : "hashtable";
}

void set::write(std::size_t n, std::string& out) const { write_text(out, all().at(n).key.view()); }

void set::read(snapshot_text& in) {
  const auto member = in.text();
  if (!in.stopped() && !append(member))
    in.fail(not_in_order);
}

void list::insert(std::size_t n, std::string_view element) {
  text stored(element);
  outside_bytes_ += stored.outside_bytes();
  all_.insert_at(n, {{}, std::move(stored)});
}

void list::replace(std::size_t n, std::string_view element) {
  auto& place = all_.change_at(n).value;
  outside_bytes_ -= place.outside_bytes();
  place = text(element);
  outside_bytes_ += place.outside_bytes();
}

void list::erase(std::size_t n) {
  outside_bytes_ -= all_.at(n).value.outside_bytes();
  all_.erase_at(n);
}

void list::read(snapshot_text& in) {
  const auto element = in.text();
  if (!in.stopped())
    insert(size(), element);
}

std::size_t sorted_set::rank(std::string_view member) const {
  const auto* const found = scores_.all().find(name_view(member));
  return ranks_.rank(ranked{found->value, found->key.bytes});
}

bool sorted_set::put(std::string_view member, double score) {
  score += 0.0; // normalizes -0 to +0
  const name_view view(member);
  if (const auto* const old = scores_.all().find(view))
    ranks_.erase(ranked{old->value, old->key.bytes});
  const bool is_new = scores_.put(member, score);
  ranks_.insert({score, scores_.all().find(view)->key.bytes}); // both trees share a long member's buffer
  return is_new;
}

bool sorted_set::erase(std::string_view member) {
  const auto* const found = scores_.all().find(name_view(member));
  if (!found)
    return false;
  ranks_.erase(ranked{found->value, found->key.bytes});
  return scores_.erase(member);
}

std::size_t sorted_set::bytes() const { return scores_.bytes() + size() * sizeof(ranked) * 3 / 2; }

std::size_t sorted_set::shed() {
  return scores_.size() > 0 ? scores_.shed() : ranks_.shed([](nothing) {});
}

std::string_view sorted_set::encoding() const {
  const auto is_short = [](const auto& e) { return e.key.member.size() <= longest_in_small; };
  return size() <= most_in_small_sorted_set && std::all_of(ranks_.begin(), ranks_.end(), is_short)
             ? "listpack"
             : "skiplist";
}

void sorted_set::write(std::size_t n, std::string& out) const {
  const auto& [score, member] = ranks_.at(n).key;
  std::array<char, 32> digits;
  const auto* const end = std::to_chars(digits.data(), digits.data() + digits.size(), score).ptr;
  write_text(out, {digits.data(), static_cast<std::size_t>(end - digits.data())});
  write_text(out, member.view());
}

void sorted_set::read(snapshot_text& in) {
  const auto digits = in.text();
  const auto member = in.text();
  if (in.stopped())
    return;
  const auto score = parse_number(digits);
  if (!score) {
    in.fail("invalid score");
    return;
  }
  if (scores_.contains(member) || (size() > 0 && ranks_.at(size() - 1).key >= ranked{*score, text(member)})) {
    in.fail(not_in_order);
    return;
  }
  put(member, *score);
}

} // namespace troupe::kv
