#include "server/store/types/sorted_set.hpp"

#include "server/store/types/member_format.hpp"

#include <array>
#include <bit>
#include <cmath>

namespace troupe::store {

/// Both trees share a long member's buffer.
bool sorted_set::trees::put(std::string_view member, double score) {
  const hashed_key_view view(member);
  if (const auto* const old = scores.entries().find(view)) {
    ranks.erase(entry_of(*old));
    ranks.insert({score, old->key.bytes});
    return scores.put(member, score);
  }
  hashed_key added(view);
  ranks.insert({score, added.bytes});
  scores.insert(std::move(added), score);
  return true;
}

bool sorted_set::trees::erase(std::string_view member) {
  const auto* const score = scores.find(member);
  if (!score)
    return false;
  ranks.erase(scored_member{*score, member});
  scores.extract(hashed_key_view(member));
  return true;
}

std::optional<double> sorted_set::score(std::string_view member) const {
  if (trees_) {
    const auto* const found = trees_->scores.find(member);
    return found ? std::optional(*found) : std::nullopt;
  }
  const auto index = packed_index(member);
  return index < packed_.size() ? std::optional(at(index).score) : std::nullopt;
}

bool sorted_set::put(std::string_view member, double score) {
  expects(!std::isnan(score));
  score += 0.0; // normalizes -0 to +0
  if (!trees_) {
    const bool existed = erase(member);
    if (size() < max_listpack_entries && member.size() <= max_listpack_value) {
      insert_packed({score, member});
      return !existed;
    }
    convert_to_trees();
  }
  return trees_->put(member, score);
}

void sorted_set::insert_packed(const scored_member& element) {
  std::array<char, sizeof(double) + max_listpack_value> buffer;
  std::memcpy(buffer.data(), &element.score, sizeof(double));
  std::copy(element.member.begin(), element.member.end(), buffer.data() + sizeof(double));
  packed_.insert(count_less(element),
                 std::string_view(buffer.data(), sizeof(double) + element.member.size()));
}

bool sorted_set::erase(std::string_view member) {
  if (trees_)
    return trees_->erase(member);
  const auto index = packed_index(member);
  if (index == packed_.size())
    return false;
  packed_.erase(index);
  return true;
}

void sorted_set::erase_at(std::size_t rank) {
  if (!trees_)
    return packed_.erase(rank);
  trees_->scores.extract(hashed_key_view(at(rank).member));
  trees_->ranks.erase_at(rank);
}

sorted_set sorted_set::erase_range(std::size_t first, std::size_t count, const std::function<void()>& poll) {
  expects(count > 0 && first + count <= size());
  if (!trees_) {
    packed_.erase(first, count);
  } else if (count < size() / 4) {
    for (; count > 0; --count) {
      poll();
      erase_at(first);
    }
  } else {
    return rebuild_without(first, count, poll);
  }
  return {};
}

/// The members of a range of ranks are scattered over `scores`. Erasing one there costs more than copying
/// several in order.
sorted_set sorted_set::rebuild_without(std::size_t first, std::size_t count,
                                       const std::function<void()>& poll) {
  const auto lowest = at(first);
  const auto highest = at(first + count - 1);
  trees kept{trees_->ranks, {}};
  for (; count > 0; --count) {
    poll();
    kept.ranks.erase_at(first);
  }
  for (const auto& stored : trees_->scores.entries()) {
    poll();
    if (const auto element = entry_of(stored); element < lowest || element > highest)
      kept.scores.insert(stored.key, stored.value);
  }
  sorted_set garbage;
  garbage.trees_ = std::exchange(trees_, boxed(std::move(kept)));
  return garbage;
}

void sorted_set::convert_to_trees() {
  trees converted;
  for_each([&](const scored_member& element) { converted.put(element.member, element.score); });
  trees_ = boxed(std::move(converted));
  packed_ = {};
}

std::size_t sorted_set::bytes() const {
  return trees_ ? trees_.heap_bytes + trees_->scores.bytes() + trees_->ranks.bytes() : packed_.heap_bytes();
}

std::size_t sorted_set::free_step() {
  packed_ = {};
  if (!trees_)
    return 1;
  return trees_->scores.size() > 0 ? trees_->scores.free_step() : trees_->ranks.free_step([](unit) {});
}

void sorted_set::write(std::size_t index, std::string& out) const {
  const auto [score, member] = at(index);
  // Round scores end in zero bytes, which take no space in a varint once they come first.
  write_number(out, std::byteswap(std::bit_cast<std::uint64_t>(score)));
  write_text(out, member);
}

void sorted_set::read_header(snapshot_parser& in) {
  if (const auto name = in.text(); name == "skiplist")
    convert_to_trees();
  else if (name != "listpack")
    in.fail("unknown encoding");
}

void sorted_set::read(snapshot_parser& in) {
  const auto score = read_score(in);
  const auto member = in.text();
  if (in.stopped())
    return;
  if (size() > 0 && at(size() - 1) >= scored_member{score, member})
    return in.fail(member_out_of_order);
  if (const auto expected = encoding(); !put(member, score) || encoding() != expected)
    in.fail(member_does_not_fit);
}

/// The members come in the order of their ranks, so their hashes are scattered over `scores`.
void sorted_set::load(snapshot_parser& in, member_run& run, bool is_last) {
  if (run.empty() && size() < sorted_run_length(0)) // so few fit into the CPU's cache
    return read(in);
  const auto score = read_score(in) + 0.0; // as in `put`
  const auto member = in.text();
  if (in.stopped())
    return;
  if ((run.empty() ? at(size() - 1) : entry_of(run.back())) >= scored_member{score, member})
    return in.fail(member_out_of_order);
  run.push_back({hashed_key(hashed_key_view(member)), score});
  trees_->ranks.push_back({{score, run.back().key.bytes}, {}});
  if (!is_last && run.size() < sorted_run_length(size()) && member.size() <= max_key_bytes_in_run)
    return;
  std::ranges::sort(run, [](const auto& a, const auto& b) { return a.key < b.key; });
  for (auto& [key, value] : run) {
    if (trees_->scores.entries().find(key))
      return in.fail(member_does_not_fit);
    trees_->scores.insert(std::move(key), value);
  }
  run.clear();
}

std::size_t sorted_set::rank(std::string_view member) const {
  const auto found = score(member);
  expects(found.has_value());
  return count_less(scored_member{*found, member});
}

} // namespace troupe::store
