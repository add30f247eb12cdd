#include "server/store/lua/script_cache.hpp"

#include <utility>

namespace troupe::store {

namespace {

constexpr std::size_t max_eval_scripts = 500;
constexpr std::size_t recent_eval_scripts = 50;

std::size_t memory_cost(const cached_script& script) {
  constexpr std::size_t overhead_bytes = 200; // SHA1 keys and tree entries
  return overhead_bytes + script.body.heap_bytes();
}

} // namespace

std::size_t script_cache::bytes_for(std::string_view body) {
  return memory_cost(cached_script{compact_string(body)});
}

const cached_script* script_cache::find(std::string_view sha1) const {
  const auto* const found = scripts_.find(hashed_key_view(sha1));
  return found ? &found->value : nullptr;
}

void script_cache::add(std::string_view sha1, std::string_view body, bool is_pinned) {
  const hashed_key_view key(sha1);
  if (const auto* const cached = find(sha1)) {
    if (!is_pinned || cached->is_pinned())
      return;
    remove(key);
  }
  if (!is_pinned && eviction_order_.size() == max_eval_scripts)
    remove(hashed_key(eviction_order_.at(0).value));
  put(key, {compact_string(body), is_pinned ? 0 : last_sequence() + 1});
}

void script_cache::touch(std::string_view sha1) {
  const auto* const cached = find(sha1);
  if (!cached || cached->is_pinned())
    return;
  const hashed_key_view key(sha1);
  const auto sequence = last_sequence() + 1;
  eviction_order_.erase(std::exchange(scripts_.find_mutable(key)->value.sequence, sequence));
  eviction_order_.insert(sequence, hashed_key(key));
}

bool script_cache::needs_touch(std::string_view sha1) const {
  const auto* const cached = eviction_order_.size() > recent_eval_scripts ? find(sha1) : nullptr;
  return cached && !cached->is_pinned() &&
         cached->sequence < eviction_order_.at(eviction_order_.size() - recent_eval_scripts).key;
}

std::uint64_t script_cache::last_sequence() const {
  return eviction_order_.empty() ? 0 : eviction_order_.at(eviction_order_.size() - 1).key;
}

bool script_cache::restore(std::string_view sha1, cached_script script) {
  if (find(sha1) || (script.sequence != 0 && eviction_order_.find(script.sequence)))
    return false;
  put(hashed_key_view(sha1), std::move(script));
  return true;
}

void script_cache::put(const hashed_key_view& sha1, cached_script script) {
  const hashed_key stored(sha1);
  bytes_ += memory_cost(script);
  if (script.sequence != 0)
    eviction_order_.insert(script.sequence, stored);
  scripts_.insert(stored, std::move(script));
}

void script_cache::remove(const hashed_key_view& sha1) {
  const auto& script = scripts_.find(sha1)->value;
  bytes_ -= memory_cost(script);
  if (script.sequence != 0)
    eviction_order_.erase(script.sequence);
  scripts_.erase(sha1);
}

} // namespace troupe::store
