//! Reads the configuration that another server prints in `/api/v1/status/config`. It may have fields that Pleiades does not support.
mod outputs;

use model::Labels;

pub use self::outputs::printed_outputs;
use crate::{
    Error,
    yaml::{self, Node, Value},
};

fn entries(node: &Node) -> impl Iterator<Item = (&str, &Node)> {
    let all = match &node.value {
        Value::Mapping(entries) => &entries[..],
        _ => &[],
    };
    all.iter().map(|(key, value)| (key.text.as_str(), value))
}

/// Returns the external labels in a printed configuration.
///
/// # Errors
/// If `text` is no YAML.
pub fn printed_external_labels(text: &str) -> Result<Labels, Error> {
    let root = yaml::parse(text)?;
    let global = entries(&root).filter(|(name, _)| *name == "global");
    let labels = global
        .flat_map(|(_, global)| entries(global))
        .filter(|(name, _)| *name == "external_labels")
        .flat_map(|(_, labels)| entries(labels));
    let pairs = labels.filter_map(|(name, node)| match &node.value {
        Value::Scalar { text, .. } => Some((name, text)),
        _ => None,
    });
    Ok(pairs.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_fields_do_not_matter() {
        let text =
            "global:\n  external_labels:\n    site: \"1\"\n    zone: a b\nnew_section: [1]\n";
        let labels = printed_external_labels(text).unwrap();
        assert_eq!(labels.to_string(), r#"{site="1", zone="a b"}"#);
        assert!(printed_external_labels("").unwrap().is_empty());
    }
}
