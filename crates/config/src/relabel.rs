//! Relabeling rules.
use model::{NameValidation, RelabelAction, RelabelError, RelabelRule, quote::quote, regex::Regex};

use crate::{
    Error,
    decode::{Decode, Fields},
    yaml::Node,
};

/// A decoded rule. It is validated later, since the validation scheme of names is part of another section.
pub(crate) struct RuleFields {
    line: usize,
    rule: RelabelRule,
}

impl Decode for RuleFields {
    const GO_TYPE: &'static str = "*relabel.Config";

    fn decode(node: &Node) -> Result<Self, Error> {
        let default = RelabelRule::default();
        let mut fields = Fields::new(node, "relabel.plain")?;
        let rule = RelabelRule {
            source_labels: fields.or_default("source_labels")?,
            separator: fields.or("separator", default.separator)?,
            regex: match fields.node("regex") {
                None => default.regex,
                Some(node) => fields.defer_errors(pattern(node))?.unwrap_or(default.regex),
            },
            modulus: fields.or_default("modulus")?,
            target_label: fields.or_default("target_label")?,
            replacement: fields.or("replacement", default.replacement)?,
            action: match fields.node("action") {
                None => RelabelAction::default(),
                Some(node) => fields.defer_errors(action(node))?.unwrap_or_default(),
            },
            names: default.names,
        };
        fields.finish()?;
        let line = fields.line();
        Ok(Self { line, rule })
    }
}

/// Decodes a regular expression; null is the empty expression.
fn pattern(node: &Node) -> Result<Regex, Error> {
    let pattern = String::decode(node)?;
    Regex::with_groups(&pattern).map_err(|error| {
        let message = format!("error parsing regexp: {}", error.with_anchors());
        node.invalid(message)
    })
}

fn action(node: &Node) -> Result<RelabelAction, Error> {
    let name = String::decode(node)?;
    RelabelAction::from_name(&name).ok_or_else(|| {
        let message = match name.as_str() {
            "" => "relabel action cannot be empty".to_owned(),
            name => format!("unknown relabel action {}", quote(name)),
        };
        node.invalid(message)
    })
}

/// Decoded rules. They may include null, since Prometheus reports a null rule only after all field errors.
#[derive(Default)]
pub(crate) struct Rules(Vec<Option<RuleFields>>);

impl Decode for Rules {
    fn decode(node: &Node) -> Result<Self, Error> {
        Vec::decode(node).map(Self)
    }
}

impl Rules {
    /// Fails if a rule is null. `description` names a rule of the section `fields` in the error.
    pub(crate) fn reject_null(&self, fields: &Fields<'_>, description: &str) -> Result<(), Error> {
        if self.0.iter().any(Option::is_none) {
            return Err(fields.invalid(format!("empty or null {description}")));
        }
        Ok(())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Validates the rules with the validation scheme `names`.
    pub(crate) fn validate(self, names: NameValidation) -> Result<Vec<RelabelRule>, Error> {
        self.0
            .into_iter()
            .flatten()
            .map(|RuleFields { line, rule }| {
                let rule = RelabelRule { names, ..rule };
                rule.validate()
                    .map_err(|error: RelabelError| Error::invalid(line, error))?;
                Ok(rule)
            })
            .collect()
    }
}
