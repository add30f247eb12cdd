#pragma once
// Structs whose declarations are data, so that a test can change them at run time. A `shape` stands for the
// source code of a type, an `object` for its memory, and a `value` for what that means.

#include "protocol/typed/basic_machine.hpp"
#include "protocol/typed/catalog.hpp"
#include "protocol/typed/schema.hpp"

#include <algorithm>
#include <deque>
#include <functional>
#include <map>

namespace troupe::test::typed_model {

using typed::kind;

/// It refers to members by their ids, so it does not depend on names, positions or the numbers of
/// enumerators.
struct value {
  std::int64_t number = 0; ///< or the id of an enumerator
  std::string text{};
  /// The fields or the one alternative by id, the items of a list by position, or those of a map by key.
  std::map<std::int64_t, value> parts{};
  bool is_absent = false; ///< a field of a command that has its absent value

  bool operator==(const value& other) const {
    return number == other.number && text == other.text && parts == other.parts;
  }
};

struct member;
/// The key of a map is an integer or an enum, and an alternative is a struct or an enum.
struct shape {
  kind what = kind::nothing;
  std::size_t bytes = 0; ///< of an integer or an enum
  std::vector<member> members;
  bool operator==(const shape&) const = default;
};
struct member {
  std::int64_t id = 0;
  std::string name{}, stored_name{};
  shape of{};
  std::uint32_t since = 1, until = typed::never;
  value initial{}, absent{};
  std::uint64_t bits = 0; ///< of an enumerator
  bool operator==(const member&) const = default;

  bool has_absent_value() const { return since > 1 || until != typed::never; }
};

inline bool is_inline(const shape& of) { return of.what == kind::record || of.what == kind::tuple; }
inline bool is_integer(const shape& of) { return typed::has_width(of.what); }
inline const member* find_member(const shape& owner, std::int64_t id) {
  const auto found = std::ranges::find(owner.members, id, &member::id);
  return found == owner.members.end() ? nullptr : &*found;
}

/// Each type has one, which the cells of its fields follow.
struct cell {
  const shape* of = nullptr;
  std::uint64_t bits = 0; ///< of an integer or an enum, or the index of an alternative
  std::string text{};
  std::vector<std::vector<cell>> items{}; ///< a map has two for each key
};
using object = std::vector<cell>;

inline void* address_of(cell& first) {
  if (first.of->what == kind::string)
    return &first.text;
  return is_integer(*first.of) || first.of->what == kind::enumeration ? static_cast<void*>(&first.bits)
                                                                      : &first;
}
inline std::size_t cell_count(const shape& of) {
  std::size_t count = 1;
  for (const auto& field : of.members)
    count += is_inline(of) ? cell_count(field.of) : 0;
  return count;
}

/// The fields that the value lacks get their initializers, and a choice that it lacks becomes the first one.
inline object make_object(const shape& of, const value& given) {
  object cells{{.of = &of}};
  const auto chosen = [&](std::int64_t id) -> const member& {
    const auto* const found = find_member(of, id);
    return found ? *found : *std::ranges::min_element(of.members, {}, &member::id);
  };
  if (is_inline(of)) {
    for (const auto& field : of.members) {
      const auto found = given.parts.find(field.id);
      for (auto& inner : make_object(field.of, found == given.parts.end() ? field.initial : found->second))
        cells.push_back(std::move(inner));
    }
  } else if (is_integer(of)) {
    cells[0].bits = static_cast<std::uint64_t>(given.number) & (UINT64_MAX >> (64 - 8 * of.bytes));
  } else if (of.what == kind::string) {
    cells[0].text = given.text;
  } else if (of.what == kind::enumeration) {
    cells[0].bits = chosen(given.number).bits;
  } else if (typed::is_choice(of.what)) {
    const auto& held = chosen(given.parts.empty() ? -1 : given.parts.begin()->first);
    cells[0].bits = static_cast<std::uint64_t>(&held - of.members.data());
    cells[0].items = {make_object(held.of, given.parts.empty() ? value{} : given.parts.begin()->second)};
  } else if (of.what == kind::list) {
    for (const auto& [position, item] : given.parts)
      cells[0].items.push_back(make_object(of.members[0].of, item));
  } else if (of.what == kind::map) {
    std::map<std::uint64_t, const std::pair<const std::int64_t, value>*> by_bits; // as C++ orders an enum
    for (const auto& item : given.parts)
      by_bits[make_object(of.members[0].of, {item.first})[0].bits] = &item;
    for (const auto& [bits, item] : by_bits) {
      cells[0].items.push_back(make_object(of.members[0].of, {item->first}));
      cells[0].items.push_back(make_object(of.members[1].of, item->second));
    }
  }
  return cells;
}

inline value value_of(const cell* first) {
  const auto& of = *first->of;
  value result{.text = first->text};
  if (is_inline(of)) {
    for (const auto* next = first + 1; const auto& field : of.members)
      result.parts[field.id] = value_of(std::exchange(next, next + cell_count(field.of)));
  } else if (is_integer(of)) {
    const auto unused = of.what == kind::signed_integer ? 64 - 8 * of.bytes : 0;
    result.number = static_cast<std::int64_t>(first->bits << unused) >> unused;
  } else if (of.what == kind::enumeration) {
    const auto named = std::ranges::find(of.members, first->bits, &member::bits);
    result.number = named == of.members.end() ? -1 : named->id;
  } else if (typed::is_choice(of.what)) {
    result.parts[of.members[first->bits].id] = value_of(first->items[0].data());
  } else {
    for (std::size_t i = 0; i < first->items.size(); i += of.members.size())
      result
          .parts[of.what == kind::map ? value_of(first->items[i].data()).number : std::ssize(result.parts)] =
          value_of(first->items[i + of.members.size() - 1].data());
  }
  return result;
}

/// The functions of `typed::type` for containers and choices.
struct cell_access {
  static std::size_t size(const void* whole) {
    const auto& held = *static_cast<const cell*>(whole);
    return typed::is_choice(held.of->what) ? held.bits : held.items.size() / held.of->members.size();
  }
  static void for_each(const void* whole, typed::part_visitor& visitor) {
    auto& held = *static_cast<cell*>(const_cast<void*>(whole));
    for (std::size_t i = 0; i < held.items.size(); ++i)
      visitor.visit(part_at(held, i), address_of(held.items[i][0]), 1);
  }
  static bool build(void* whole, std::size_t size, typed::part_visitor& visitor) {
    auto& held = *static_cast<cell*>(whole);
    held.bits = size;
    held.items.resize(typed::is_choice(held.of->what) ? 1 : size * held.of->members.size());
    for (std::size_t i = 0; i < held.items.size(); ++i)
      held.items[i] = make_object(held.of->members[part_at(held, i)].of, {});
    for_each(whole, visitor);
    return true;
  }
  static std::size_t part_at(const cell& held, std::size_t item) {
    return typed::is_choice(held.of->what) ? held.bits : item % held.of->members.size();
  }
};

/// A program whose state, command and reply are all of one shape.
class model_program {
 public:
  /// @param shares_types  whether equal shapes are one C++ type
  model_program(shape root, bool shares_types) : root_(std::move(root)), shares_types_(shares_types) {
    const auto build = [&] { // as in `program_of`, each has a description of its own
      shared_.clear();
      return &describe(root_, nullptr);
    };
    program_.emplace(*build(), std::vector{typed::handler_type{build(), build(), false, run}});
  }

  const shape& root() const { return root_; }
  const typed::program& program() const { return *program_; }
  const typed::handler& handler() const { return program_->handlers()[0]; }

 private:
  /// The first cell of the state has two items: for the command, and with the reply.
  static void run(void* state, typed::invocation& call) {
    auto& exchanged = static_cast<cell*>(state)->items;
    if (call.begin(exchanged[0].data()))
      call.finish(exchanged[1].data());
  }

  /// @param alternative  the member of a variant that has this shape, or null
  const typed::type& describe(const shape& of, const member* alternative) {
    const bool is_shared = shares_types_ && !alternative;
    for (const auto& [known, described] : shared_)
      if (is_shared && *known == of)
        return *described;
    std::vector<const typed::type*> inner;
    for (const auto& each : of.members)
      inner.push_back(of.what == kind::enumeration
                          ? nullptr
                          : &describe(each.of, of.what == kind::variant ? &each : nullptr));
    // A describer is a plain function.
    static const std::function<void(typed::type_builder&)>* current = nullptr;
    const std::function fill = [&](typed::type_builder& builder) {
      declare(of, alternative, inner, builder);
    };
    current = &fill;
    types_.emplace_back(&typed::build_type([](typed::type_builder& builder) { (*current)(builder); }));
    current = nullptr;
    if (is_shared)
      shared_.emplace_back(&of, types_.back().get());
    return *types_.back();
  }

  /// Does what TROUPE_FIELDS, TROUPE_ENUM and TROUPE_CHANGES do.
  void declare(const shape& of, const member* alternative, const std::vector<const typed::type*>& inner,
               typed::type_builder& builder) {
    auto& result = builder.result();
    result.what = of.what;
    result.bytes = of.bytes > 0 ? of.bytes : sizeof(cell) * cell_count(of);
    result.name = alternative                 ? std::string_view(alternative->name)
                  : typed::has_names(of.what) ? "thing"
                                              : "";
    if (typed::is_choice(of.what) || typed::is_container(of.what))
      result.size = cell_access::size, result.for_each = cell_access::for_each,
      result.build = cell_access::build;
    std::vector<typed::change> changes;
    if (alternative)
      list_changes(*alternative, {}, false, changes);
    auto sample = make_object(of, {});
    for (std::size_t i = 0, next_cell = 1; i < of.members.size(); ++i) {
      const auto& each = of.members[i];
      auto position = each.bits;
      if (is_inline(of)) {
        position = reinterpret_cast<std::uintptr_t>(address_of(sample[next_cell])) -
                   reinterpret_cast<std::uintptr_t>(sample.data());
        next_cell += cell_count(each.of);
      }
      builder.add_part(nullptr, position, each.name, {&of, i});
      result.parts.back().of = inner[i];
      if (of.what != kind::variant)
        list_changes(each, {&of, i}, of.what == kind::record, changes);
    }
    builder.apply(changes);
  }

  void list_changes(const member& changed, typed::member_id id, bool is_field,
                    std::vector<typed::change>& changes) {
    using change = typed::change::kind;
    const void* const absent =
        is_field && changed.has_absent_value()
            ? address_of(absent_.emplace_back(make_object(changed.of, changed.absent))[0])
            : nullptr;
    if (changed.since > 1)
      changes.push_back({change::added, id, changed.since, {}, absent});
    if (changed.until != typed::never)
      changes.push_back({change::removed, id, changed.until, {}, absent});
    if (changed.name != changed.stored_name)
      changes.push_back({change::renamed, id, 1, changed.stored_name});
  }

  shape root_;
  bool shares_types_;
  std::vector<std::unique_ptr<const typed::type>> types_;
  std::vector<std::pair<const shape*, const typed::type*>> shared_;
  std::deque<object> absent_;
  std::optional<typed::program> program_;
};

class model_machine final : public typed::basic_machine {
 public:
  /// @param initial  the state, and the reply to each command
  explicit model_machine(const model_program& model, const value& initial = {}, std::uint32_t version = 1)
      : basic_machine(model.program(), version), model_(&model), state_(make_object(model.root(), initial)) {
    state_[0].items = {make_object(model.root(), {}), state_};
  }

  value state() const { return value_of(state_.data()); }
  value last_command() const { return value_of(state_[0].items[0].data()); }

 private:
  void* erased_state() override { return state_.data(); }
  std::unique_ptr<basic_machine> make_empty() const override {
    return std::make_unique<model_machine>(*model_);
  }
  void take_state(void* other) override {
    std::copy_n(static_cast<cell*>(other) + 1, state_.size() - 1, state_.begin() + 1);
  }
  void on_upgrade(std::uint32_t) override {}

  const model_program* model_;
  object state_;
};

} // namespace troupe::test::typed_model
