//! Finds the port and the password in the text of a URL, which may be malformed.

/// Returns the offset and the text of what lies between the scheme, if there is one, and the path.
fn authority(url: &str) -> (usize, &str) {
    let start = url.find("://").map_or(0, |index| index + "://".len());
    let mut parts = url[start..].split(['/', '?', '#']);
    (start, parts.next().unwrap_or_default())
}

/// Returns true if the host of `url` is followed by something that is no port.
pub fn has_invalid_port(url: &str) -> bool {
    let host = authority(url).1.rsplit(['@', ']']).next();
    let port = host.and_then(|host| host.rsplit_once(':'));
    port.is_some_and(|(_, port)| !port.is_empty() && port.parse::<u16>().is_err())
}

/// Returns `url` with `mask` in place of its password.
pub fn mask_password(url: &str, mask: &str) -> String {
    let (start, authority) = authority(url);
    // A password with a slash that is not escaped looks like an invalid port.
    let searched = if has_invalid_port(url) {
        &url[start..]
    } else {
        authority
    };
    let masked = || {
        let (login, _) = searched.rsplit_once('@')?;
        let (user, _) = login.split_once(':')?;
        let (scheme, rest) = (&url[..start], &url[start + login.len()..]);
        Some(format!("{scheme}{user}:{mask}{rest}"))
    };
    masked().unwrap_or_else(|| url.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_password_of_a_mistyped_url_is_masked() {
        for (url, masked, is_invalid) in [
            ("http://u:secret@h:1/a@b", "http://u:*@h:1/a@b", false),
            ("http://u:secret@h:1x/w", "http://u:*@h:1x/w", true),
            ("http://u:sec/ret@h:1/w", "http://u:*@h:1/w", true),
            ("u:secret@h/w", "u:*@h/w", false),
            ("http://h:1/a:b@c", "http://h:1/a:b@c", false),
            ("http://[::a]/a@b", "http://[::a]/a@b", false),
            ("http://[::a]:99999", "http://[::a]:99999", true),
        ] {
            assert_eq!(mask_password(url, "*"), masked);
            assert_eq!(has_invalid_port(url), is_invalid, "{url}");
        }
    }
}
