#pragma once
// The strings of trace records.

#include <concepts>
#include <fmt/format.h>
#include <string>
#include <string_view>
#include <type_traits>

namespace troupe::trace {

/// Refers to a string that many records share. It is valid for as long as a record that has it. Symbols are
/// equal if their texts are.
class symbol {
 public:
  symbol() = default;
  explicit symbol(const std::string* text) : text_(text) {}

  const std::string& str() const { return text_ ? *text_ : empty_string(); }
  std::string_view view() const { return text_ ? std::string_view(*text_) : std::string_view(""); }
  operator const std::string&() const { return str(); }
  operator std::string_view() const { return view(); }

  bool empty() const { return view().empty(); }
  std::size_t size() const { return view().size(); }
  bool contains(std::string_view part) const { return view().find(part) != std::string_view::npos; }
  bool starts_with(std::string_view part) const { return view().starts_with(part); }
  bool ends_with(std::string_view part) const { return view().ends_with(part); }

  friend bool operator==(symbol a, symbol b) { return a.text_ == b.text_ || a.view() == b.view(); }
  friend bool operator==(symbol a, std::string_view b) { return a.view() == b; }

 private:
  static const std::string& empty_string();

  const std::string* text_ = nullptr;
};

template <class T>
concept other_string = !std::same_as<T, symbol> && std::convertible_to<const T&, std::string_view>;

} // namespace troupe::trace

// With these two, the algorithms of std::ranges compare symbols with other strings.
template <troupe::trace::other_string T, template <class> class A, template <class> class B>
struct std::basic_common_reference<troupe::trace::symbol, T, A, B> {
  using type = std::string_view;
};
template <troupe::trace::other_string T, template <class> class A, template <class> class B>
struct std::basic_common_reference<T, troupe::trace::symbol, A, B> {
  using type = std::string_view;
};

template <>
struct fmt::formatter<troupe::trace::symbol> : fmt::formatter<fmt::string_view> {
  template <class Context>
  auto format(troupe::trace::symbol text, Context& context) const {
    return fmt::formatter<fmt::string_view>::format(text.view(), context);
  }
};
