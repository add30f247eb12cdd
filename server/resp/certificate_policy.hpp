#pragma once
// What a client certificate from `--tls-ca` means: `--tls-auth-clients` and `--tls-auth-clients-user`.

#include <string_view>

namespace troupe::resp {

struct certificate_policy {
  /// The last three are Valkey's, where a certificate does not replace the password.
  enum class mode : unsigned char {
    login, ///< a certificate is optional, and logs the client in as `default`
    yes,   ///< it is required
    optional,
    no ///< it is not requested
  };
  mode auth_clients = mode::optional;
  bool names_user = false; ///< a certificate logs in as the user that its common name names, and as no other

  bool is_required() const { return auth_clients == mode::yes; }
  bool logs_in_as_default() const { return auth_clients == mode::login && !names_user; }
  /// The user whose password a certificate replaces. Empty if there is none.
  std::string_view user_of(std::string_view common_name) const {
    return names_user ? common_name : logs_in_as_default() ? "default" : "";
  }
};

} // namespace troupe::resp
