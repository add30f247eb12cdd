#include "server/store/types/hash.hpp"

#include "server/store/types/member_format.hpp"

#include <algorithm>
#include <array>

namespace troupe::store {

std::optional<std::string_view> hash::find(std::string_view field, wall_time now) const {
  if (unpacked()) {
    const auto* const value = unpacked()->fields->find(field);
    return value && expires_at(field) > now ? std::optional(value->view()) : std::nullopt;
  }
  const auto& elements = packed();
  const auto index = elements.find(field, stride);
  return index < elements.size() ? std::optional(elements[index + 1]) : std::nullopt;
}

hash::entry hash::at(std::size_t rank) const {
  return unpacked() ? entry_of(scan_index()->at(rank))
                    : entry{packed()[rank * stride], packed()[rank * stride + 1]};
}

wall_time hash::last_expiry() const {
  const auto count = has_expiries() ? expiries()->by_time().size() : 0;
  return count > 0 && count == size() ? expiries()->by_time().at(count - 1).key.time : max_wall_time;
}

std::vector<std::size_t> hash::expired_ranks(wall_time now) const {
  std::vector<std::size_t> ranks(size() - live_size(now));
  for (std::size_t n = 0; n < ranks.size(); ++n)
    ranks[n] = scan_index()->rank(expiries()->by_time().at(n).key.key);
  std::ranges::sort(ranks);
  return ranks;
}

bool hash::put(std::string_view field, std::string_view value, wall_time expiry) {
  if (auto* const elements = std::get_if<listpack>(&storage_);
      elements && expiry == max_wall_time && std::max(field.size(), value.size()) <= max_listpack_value) {
    if (const auto index = elements->find(field, stride); index < elements->size()) {
      elements->replace(index + 1, value);
      return false;
    }
    if (size() < max_listpack_entries) {
      elements->insert(elements->size(), std::array{field, value});
      return true;
    }
  }
  const bool is_new = unpack().fields->put(field, compact_string(value));
  set_expiry(field, expiry);
  return is_new;
}

void hash::set_expiry(std::string_view field, wall_time expiry) {
  if (expiry == max_wall_time && !has_expiries())
    return;
  auto& stored = unpack();
  if (!stored.expiries)
    stored.expiries = boxed(field_expiries());
  stored.expiries->put(existing(scan_index()->find(hashed_key_view(field))).key, expiry);
  if (stored.expiries->by_time().empty())
    stored.expiries = {};
}

bool hash::erase(std::string_view field) {
  if (auto* const elements = std::get_if<listpack>(&storage_)) {
    const auto index = elements->find(field, stride);
    if (index == elements->size())
      return false;
    elements->erase(index, stride);
    return true;
  }
  if (expires_at(field) != max_wall_time)
    set_expiry(field, max_wall_time);
  return unpack().fields->erase(field);
}

std::size_t hash::erase_expired(wall_time now, std::size_t max_fields) {
  std::size_t erased = 0;
  for (; erased < max_fields && first_expiry() <= now; ++erased) {
    const auto field = expiries()->by_time().at(0).key.key;
    erase(field.view());
  }
  return erased;
}

hash::trees& hash::unpack() {
  if (!unpacked()) {
    table converted;
    for_each([&](const entry& stored) { converted.put(stored.field, compact_string(stored.value)); });
    storage_ = trees{boxed(std::move(converted)), {}};
  }
  return std::get<trees>(storage_);
}

std::size_t hash::bytes() const {
  if (!unpacked())
    return packed().heap_bytes();
  const auto expiry_bytes = has_expiries() ? boxed<field_expiries>::heap_bytes + expiries()->bytes() : 0;
  return boxed<table>::heap_bytes + unpacked()->fields->bytes() + expiry_bytes;
}

std::size_t hash::free_step() {
  if (!unpacked()) {
    storage_ = listpack();
    return 1;
  }
  auto& stored = unpack();
  const auto freed = stored.expiries ? stored.expiries->free_step() : 0;
  return freed > 0 ? freed : stored.fields->free_step();
}

void hash::write_header(std::string& out) const {
  write_text(out, has_expiries() ? expiring_table_encoding : encoding());
}

void hash::write(std::size_t index, std::string& out, const time_converter& convert) const {
  const auto [field, value, expiry] = at(index);
  write_text(out, field);
  write_text(out, value);
  if (has_expiries())
    write_number(out,
                 expiry == max_wall_time ? 0 : static_cast<std::uint64_t>(convert_time(convert, expiry).ms));
}

void hash::read_header(snapshot_parser& in) {
  if (const auto name = in.text(); name == expiring_table_encoding)
    unpack().expiries = boxed(field_expiries());
  else if (name == "hashtable")
    unpack();
  else if (name != "listpack")
    in.fail("unknown encoding");
}

void hash::read(snapshot_parser& in) {
  if (has_expiries())
    return read_with_expiry(in);
  const auto field = in.text();
  const auto value = in.text();
  if (in.stopped())
    return;
  if (unpacked()) {
    if (!unpack().fields->append(field, compact_string(value)))
      in.fail(member_out_of_order);
  } else if (!put(field, value) || unpacked()) {
    in.fail(member_does_not_fit);
  }
}

void hash::read_with_expiry(snapshot_parser& in, const time_converter& convert) {
  const auto field = in.text();
  const auto value = in.text();
  const auto expiry = read_expiry(in);
  if (in.stopped())
    return;
  if (!unpack().fields->append(field, compact_string(value)))
    in.fail(member_out_of_order);
  else if (expiry != max_wall_time)
    set_expiry(field, convert_time(convert, expiry));
}

wall_time field_expiries::find(const hashed_key_view& field) const {
  const auto* const found = by_field_.find(field);
  return found ? found->value : max_wall_time;
}

void field_expiries::put(const hashed_key& field, wall_time expires_at) {
  if (const auto old = find(field); old != max_wall_time) {
    by_time_.erase(expire_entry{old, field});
    by_field_.erase(field);
  }
  if (expires_at != max_wall_time) {
    by_time_.insert({expires_at, field});
    by_field_.insert(field, expires_at);
  }
}

std::size_t field_expiries::free_step() {
  return by_field_.empty() ? by_time_.free_step([](unit) {}) : by_field_.free_step([](wall_time) {});
}

wall_time first_expiry_after(const expire_index& index, wall_time now) {
  if (index.empty())
    return max_wall_time;
  if (const auto first = index.at(0).key.time; first > now)
    return first;
  const auto next = count_expired(index, now);
  return next < index.size() ? index.at(next).key.time : max_wall_time;
}

} // namespace troupe::store
