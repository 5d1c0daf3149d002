//! The syntax of label keys and values.
//!
//! Source: `IsQualifiedName` and `IsValidLabelValue` in apimachinery's `pkg/util/validation/validation.go`.

/// Returns the reason why `key` is invalid, or `None` if it is valid.
pub(super) fn key_error(key: &str) -> Option<&'static str> {
    let (prefix, name) = match key.split_once('/') {
        Some((prefix, name)) => (Some(prefix), name),
        None => (None, key),
    };
    if prefix.is_some_and(|prefix| !config::is_dns_subdomain(prefix)) {
        return Some("the prefix of a label's key must be a DNS subdomain");
    }
    (!config::is_kubernetes_name(name)).then_some(
        "the name of a label's key must be 1 to 63 letters, digits, '-', '_' or '.', with a letter or a digit at both ends",
    )
}

/// Returns the reason why `value` is invalid, or `None` if it is valid.
pub(super) fn value_error(value: &str) -> Option<&'static str> {
    let good = value.is_empty() || config::is_kubernetes_name(value);
    (!good).then_some(
        "a label's value must be empty or up to 63 letters, digits, '-', '_' or '.', with a letter or a digit at both ends",
    )
}

#[cfg(test)]
mod tests {
    use super::{key_error, value_error};

    #[test]
    fn keys_and_values_are_validated_as_in_kubernetes() {
        for key in ["app", "a.b-c_d", "app.kubernetes.io/name", "9"] {
            assert_eq!(key_error(key), None, "{key}");
        }
        let long = "a".repeat(64);
        for key in [
            "", "a/", "/a", "A.b/c", "a..b/c", "a/b/c", "-a", "a b", &long,
        ] {
            assert!(key_error(key).is_some(), "{key}");
        }
        for value in ["", "a", "1.2", &long[1..]] {
            assert_eq!(value_error(value), None, "{value}");
        }
        for value in ["a|b", "a.", ".*", &long] {
            assert!(value_error(value).is_some(), "{value}");
        }
    }
}
