//! The fields of a section, with the checks that several mechanisms share.
use super::super::http::check_http_url;
use crate::yaml::{Node, Value};

/// The known fields that are present, by name.
#[derive(Default)]
pub(super) struct Section<'n>(pub(super) Vec<(&'n str, &'n Node)>);

impl Section<'_> {
    pub(super) fn node(&self, field: &str) -> Option<&Node> {
        self.0
            .iter()
            .find_map(|(name, node)| (*name == field).then_some(*node))
    }

    /// Returns the text of a field, or an empty string if the field is absent or not a scalar.
    pub(super) fn text(&self, field: &str) -> &str {
        match self.node(field).map(|node| &node.value) {
            Some(Value::Scalar { text, .. }) => text,
            _ => "",
        }
    }

    pub(super) fn is_set(&self, field: &str) -> bool {
        !self.text(field).is_empty()
    }

    pub(super) fn items(&self, field: &str) -> &[Node] {
        match self.node(field).map(|node| &node.value) {
            Some(Value::Sequence(items)) => items,
            _ => &[],
        }
    }

    /// Fails with `message` unless `field` is set.
    pub(super) fn needs(&self, field: &str, message: &str) -> Result<(), String> {
        self.require(self.is_set(field), message)
    }

    pub(super) fn require(&self, condition: bool, message: &str) -> Result<(), String> {
        if condition {
            Ok(())
        } else {
            Err(message.to_owned())
        }
    }

    /// Fails unless the value of the field, or `default`, is one of `known`.
    pub(super) fn one_of(
        &self,
        field: &str,
        default: &str,
        known: &[&str],
        message: impl Fn(&str) -> String,
    ) -> Result<(), String> {
        let value = if self.is_set(field) {
            self.text(field)
        } else {
            default
        };
        if known.contains(&value) {
            Ok(())
        } else {
            Err(message(value))
        }
    }

    /// Fails unless `url` is an HTTP URL with a host.
    pub(super) fn http_url(&self) -> Result<(), String> {
        check_http_url(self.text("url"))
    }

    /// Fails unless exactly one of `secret_key` and `secret_key_file` is set.
    pub(super) fn secret_key(&self) -> Result<(), String> {
        let (key, file) = (self.is_set("secret_key"), self.is_set("secret_key_file"));
        self.require(
            key || file,
            "one of secret_key & secret_key_file must be configured",
        )?;
        self.require(
            !(key && file),
            "at most one of secret_key & secret_key_file must be configured",
        )
    }

    /// Fails unless ZooKeeper servers and absolute paths are set.
    pub(super) fn zookeeper(&self, name: &str) -> Result<(), String> {
        let (servers, paths) = (self.items("servers"), self.items("paths"));
        self.require(
            !servers.is_empty(),
            &format!("{name} SD config must contain at least one Zookeeper server"),
        )?;
        self.require(
            !paths.is_empty(),
            &format!("{name} SD config must contain at least one path"),
        )?;
        paths.iter().try_for_each(|path| match &path.value {
            Value::Scalar { text, .. } if !text.starts_with('/') => Err(format!(
                "{name} SD config paths must begin with '/': {text}"
            )),
            _ => Ok(()),
        })
    }
}

/// Returns whether `url` has a scheme and a host.
pub(super) fn has_host(url: &str) -> bool {
    url.split_once("://").is_some_and(|(scheme, rest)| {
        !scheme.is_empty() && !rest.is_empty() && !rest.starts_with('/')
    })
}
