#include "store/known_scripts.hpp"

namespace troupe::kv {

namespace {

constexpr std::size_t most_from_eval = 500;

std::size_t cost(const known_script& s) {
  constexpr std::size_t others = 200; // SHA1 keys and tree entries
  return others + s.body.outside_bytes();
}

} // namespace

const known_script* known_scripts::find(std::string_view sha1) const {
  const auto* const found = scripts_.find(name_view(sha1));
  return found ? &found->value : nullptr;
}

void known_scripts::add(std::string_view sha1, std::string_view body, bool stays) {
  const name_view key(sha1);
  if (const auto* const known = find(sha1)) {
    if (!stays || known->place == 0)
      return;
    remove(key);
  }
  if (!stays && places_.size() == most_from_eval)
    remove(name(places_.at(0).value));
  const auto last = places_.empty() ? 0 : places_.at(places_.size() - 1).key;
  put(key, {text(body), stays ? 0 : last + 1});
}

bool known_scripts::restore(std::string_view sha1, known_script s) {
  if (find(sha1) || (s.place != 0 && places_.find(s.place)))
    return false;
  put(name_view(sha1), std::move(s));
  return true;
}

void known_scripts::put(const name_view& sha1, known_script s) {
  const name stored(sha1);
  bytes_ += cost(s);
  if (s.place != 0)
    places_.insert(s.place, stored);
  scripts_.insert(stored, std::move(s));
}

void known_scripts::remove(const name_view& sha1) {
  const auto& s = scripts_.find(sha1)->value;
  bytes_ -= cost(s);
  if (s.place != 0)
    places_.erase(s.place);
  scripts_.erase(sha1);
}

} // namespace troupe::kv
