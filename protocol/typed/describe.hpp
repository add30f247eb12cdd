#pragma once
// Derives the description of a C++ type. These few functions are all that is compiled for each of a user's
// types.

#include "troupe/protocol/typed/catalog.hpp"
#include "troupe/protocol/typed/kinds.hpp"

#include <algorithm>
#include <iterator>
#include <memory>

namespace troupe::typed {

/// The visitor decides whether it reads or writes the objects.
inline void visit_part(part_visitor& visitor, std::size_t part, const void* first, std::size_t count = 1) {
  visitor.visit(part, const_cast<void*>(first), count);
}

/// The item of a set or a map, with a key that can be changed.
template <class T>
struct loose_item : std::type_identity<typename T::key_type> {};
template <class T>
requires requires { typename T::mapped_type; }
struct loose_item<T> : std::type_identity<std::pair<typename T::key_type, typename T::mapped_type>> {};

/// The functions of `type`, for each kind that has them.
template <class T, kind Kind = kind_of<T>::what>
struct access {
  static constexpr bool is_map = Kind == kind::map || Kind == kind::multimap;
  static constexpr bool is_contiguous = Kind == kind::list && requires(T items) { items.data(); };

  static std::size_t size(const void* value) {
    const auto& items = *static_cast<const T*>(value);
    if constexpr (requires { items.size(); })
      return items.size();
    else
      return static_cast<std::size_t>(std::distance(items.begin(), items.end()));
  }
  static void for_each(const void* value, part_visitor& visitor) {
    const auto& items = *static_cast<const T*>(value);
    if constexpr (is_contiguous) {
      visit_part(visitor, 0, items.data(), items.size());
    } else if constexpr (is_map) {
      for (const auto& [key, mapped] : items) {
        visit_part(visitor, 0, std::addressof(key));
        visit_part(visitor, 1, std::addressof(mapped));
      }
    } else {
      for (const typename T::value_type& item : items)
        visit_part(visitor, 0, std::addressof(item));
    }
  }
  static bool build(void* value, std::size_t count, part_visitor& visitor) {
    auto& items = *static_cast<T*>(value);
    items.clear();
    if constexpr (Kind == kind::list) {
      if constexpr (requires { items.max_size(); })
        if (count > items.max_size())
          return false;
      items.resize(count);
      fill(items, visitor);
      return true;
    } else if constexpr (sorts_before_inserting()) {
      fill_sorted(items, count, visitor);
      return items.size() == count;
    } else {
      for (std::size_t inserted = 0; inserted < count; ++inserted) {
        typename T::key_type key{};
        visitor.visit(0, std::addressof(key), 1);
        if constexpr (is_map) {
          const auto added = items.emplace_hint(items.end(), std::piecewise_construct,
                                                std::forward_as_tuple(std::move(key)), std::tuple());
          visitor.visit(1, std::addressof(added->second), 1);
        } else {
          items.emplace_hint(items.end(), std::move(key));
        }
      }
      return items.size() == count;
    }
  }

 private:
  /// Keys that are structs are stored in another order than the container's. Inserting them in that order
  /// would search a tree for each, or move the items of a flat container.
  static consteval bool sorts_before_inserting() {
    if constexpr (!has_unique_keys<T>)
      return false;
    else
      return std::random_access_iterator<typename T::iterator> ||
             (kind_of<typename T::key_type>::what == kind::record &&
              std::movable<typename loose_item<T>::type>);
  }
  static void fill_sorted(T& items, std::size_t count, part_visitor& visitor) {
    using item = loose_item<T>::type;
    const auto all = std::make_unique<item[]>(count);
    for (std::size_t i = 0; i < count; ++i)
      if constexpr (is_map) {
        visitor.visit(0, std::addressof(all[i].first), 1);
        visitor.visit(1, std::addressof(all[i].second), 1);
      } else {
        visitor.visit(0, std::addressof(all[i]), 1);
      }
    if constexpr (std::random_access_iterator<typename T::iterator>) { // a flat container sorts by itself
      items.insert(std::move_iterator(all.get()), std::move_iterator(all.get() + count));
    } else {
      std::stable_sort(all.get(), all.get() + count, [less = items.key_comp()](const item& a, const item& b) {
        if constexpr (is_map)
          return less(a.first, b.first);
        else
          return less(a, b);
      });
      for (std::size_t i = 0; i < count; ++i)
        items.emplace_hint(items.end(), std::move(all[i]));
    }
  }
  static void fill(T& items, part_visitor& visitor) {
    if constexpr (std::is_reference_v<typename T::reference>) {
      for_each(std::addressof(items), visitor);
    } else { // std::vector<bool>
      for (auto&& proxy : items) {
        typename T::value_type item{};
        visitor.visit(0, &item, 1);
        proxy = item;
      }
    }
  }
};

template <class T>
struct access<T, kind::optional> {
  static std::size_t size(const void* value) { return static_cast<const T*>(value)->has_value(); }
  static void for_each(const void* value, part_visitor& visitor) {
    const auto& held = *static_cast<const T*>(value);
    visit_part(visitor, held.has_value(), held ? static_cast<const void*>(std::addressof(*held)) : value);
  }
  static bool build(void* value, std::size_t index, part_visitor& visitor) {
    static_cast<T*>(value)->reset();
    if (index == 1)
      static_cast<T*>(value)->emplace();
    for_each(value, visitor);
    return true;
  }
};

template <class T>
struct access<T, kind::expected> {
  static std::size_t size(const void* value) { return !static_cast<const T*>(value)->has_value(); }
  static void for_each(const void* value, part_visitor& visitor) {
    const auto& held = *static_cast<const T*>(value);
    if (!held)
      visit_part(visitor, 1, std::addressof(held.error()));
    else if constexpr (std::is_void_v<typename T::value_type>)
      visit_part(visitor, 0, value);
    else
      visit_part(visitor, 0, std::addressof(*held));
  }
  static bool build(void* value, std::size_t index, part_visitor& visitor) {
    *static_cast<T*>(value) = index == 0 ? T() : T(std::unexpect);
    for_each(value, visitor);
    return true;
  }
};

template <class T>
struct access<T, kind::variant> {
  static std::size_t size(const void* value) { return static_cast<const T*>(value)->index(); }
  static void for_each(const void* value, part_visitor& visitor) {
    const auto& held = *static_cast<const T*>(value);
    [&]<std::size_t... Index>(std::index_sequence<Index...>) {
      ((held.index() == Index ? visit_part(visitor, Index, std::get_if<Index>(&held)) : void()), ...);
    }
    (std::make_index_sequence<std::variant_size_v<T>>{});
  }
  static bool build(void* value, std::size_t index, part_visitor& visitor) {
    [&]<std::size_t... Index>(std::index_sequence<Index...>) {
      ((index == Index ? void(static_cast<T*>(value)->template emplace<Index>()) : void()), ...);
    }
    (std::make_index_sequence<std::variant_size_v<T>>{});
    for_each(value, visitor);
    return true;
  }
};

template <class T>
struct access<T, kind::converted> {
  static std::size_t size(const void*) { return 0; }
  static void for_each(const void* value, part_visitor& visitor) {
    const auto& stored = stored_as<T>::save(*static_cast<const T*>(value));
    visit_part(visitor, 0, std::addressof(stored));
  }
  static bool build(void* value, std::size_t, part_visitor& visitor) {
    std::remove_cvref_t<decltype(stored_as<T>::save(std::declval<const T&>()))> stored{};
    visitor.visit(0, std::addressof(stored), 1);
    *static_cast<T*>(value) = stored_as<T>::load(std::move(stored));
    return true;
  }
};

template <class T>
void describe(type_builder& builder);

template <class T>
void describe_members(type_builder& builder) {
  if constexpr (std::is_enum_v<T>) {
    builder.result().is_signed = kind_of<std::underlying_type_t<T>>::what == kind::signed_integer;
    builder.result().name = list_members<T>([&](std::string_view name, T enumerator) {
      builder.add_part(nullptr, id_of(enumerator).position, name, id_of(enumerator));
    });
    if constexpr (requires(T * tag) { troupe_changes(tag); })
      builder.apply(troupe_changes(static_cast<T*>(nullptr)));
  } else {
    builder.result().name =
        list_members<T>([&]<class Member, class Class>(std::string_view name, Member Class::*field) {
          if constexpr (!is_local<Member>)
            builder.add_part(describe<Member>, id_of<T, Member>(field).position, name, id_of(field));
        });
    if constexpr (requires { T::troupe_changes(); })
      builder.apply(T::troupe_changes());
  }
}

template <class T, class... Part>
void describe_parts(type_builder& builder, type_list<Part...>) {
  if constexpr (kind_of<T>::what == kind::tuple) {
    const auto sample = std::make_unique<T>();
    const auto address = [](const auto& object) {
      return reinterpret_cast<std::uintptr_t>(std::addressof(object));
    };
    [&]<std::size_t... Index>(std::index_sequence<Index...>) {
      (builder.add_part(describe<Part>, address(std::get<Index>(*sample)) - address(*sample)), ...);
    }
    (std::index_sequence_for<Part...>{});
    std::ignore = address;
  } else {
    (builder.add_part(describe<Part>), ...);
  }
}

template <class T>
void describe(type_builder& builder) {
  constexpr kind what = kind_of<T>::what;
  auto& result = builder.result();
  result.what = what;
  if constexpr (!std::is_void_v<T>)
    result.bytes = sizeof(T);
  if constexpr (what == kind::record || what == kind::enumeration)
    describe_members<T>(builder);
  else
    describe_parts<T>(builder, typename kind_of<T>::parts{});

  if constexpr (what == kind::array) {
    result.number = std::tuple_size_v<T>;
  } else if constexpr (what == kind::duration) {
    result.number = T::period::num;
    result.divisor = T::period::den;
  } else if constexpr (what != kind::tuple && !std::is_same_v<typename kind_of<T>::parts, type_list<>>) {
    result.size = access<T>::size;
    result.for_each = access<T>::for_each;
    result.build = access<T>::build;
  }
}

} // namespace troupe::typed
