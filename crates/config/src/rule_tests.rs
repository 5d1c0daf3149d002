//! The files of promtool's unit tests for rules. Fields have the names that they have there.
use std::path::Path;

use model::{Millis, NameValidation};

use crate::{
    Error, ParseContext, RuleGroup,
    decode::{Decode, Fields, StringMap},
    glob::glob,
    path::joined,
    read_text,
    rules::{self, UnknownFields},
    yaml::{self, Node},
};

/// Declares a mapping whose fields are all optional.
macro_rules! section {
    ($(#[$doc:meta])* $name:ident = $go_type:literal { $($(#[$field_doc:meta])* $field:ident: $type:ty,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Debug, Default)]
        pub struct $name {
            $($(#[$field_doc])* pub $field: $type,)*
        }

        impl Decode for $name {
            const GO_TYPE: &'static str = $go_type;

            fn decode(node: &Node) -> Result<Self, Error> {
                let mut fields = Fields::new(node, $go_type)?;
                let section = Self { $($field: fields.or_default(stringify!($field))?,)* };
                fields.finish()?;
                Ok(section)
            }

            fn of_null() -> Option<Self> {
                Some(Self::default())
            }
        }
    };
}

section! {
    /// A file with tests.
    TestFile = "main.unitTestFile" {
        /// Paths and patterns, relative to the file.
        rule_files: Vec<String>,
        /// The time between two evaluations of all groups, or zero for a minute.
        evaluation_interval: Millis,
        /// The order of groups, by name.
        group_eval_order: Vec<String>,
        /// Whether a float equals its two neighbors.
        fuzzy_compare: bool,
        /// The tests.
        tests: Vec<Test>,
    }
}

section! {
    /// Series, and what is expected of them.
    Test = "main.testGroup" {
        /// The name, if any.
        name: String,
        /// The time between two values, or zero for that between evaluations.
        interval: Millis,
        /// The time of the first values, or empty for 1970.
        start_timestamp: String,
        /// The series.
        input_series: Vec<InputSeries>,
        /// For templates.
        external_labels: StringMap,
        /// For templates.
        external_url: String,
        /// The expected alerts.
        alert_rule_test: Vec<AlertTest>,
        /// The expected results of queries.
        promql_expr_test: Vec<QueryTest>,
    }
}

section! {
    /// A series in the notation of PromQL's scripts.
    InputSeries = "main.series" {
        /// The labels.
        series: String,
        /// The values.
        values: String,
    }
}

section! {
    /// All alerts of one name that fire at one time.
    AlertTest = "main.alertTestCase" {
        /// The time since the start.
        eval_time: Millis,
        /// The name.
        alertname: String,
        /// The alerts.
        exp_alerts: Vec<ExpectedAlert>,
    }
}

section! {
    /// A firing alert.
    ExpectedAlert = "main.alert" {
        /// Its labels, which need not have its name.
        exp_labels: StringMap,
        /// Its annotations.
        exp_annotations: StringMap,
    }
}

section! {
    /// The result of a query at one time.
    QueryTest = "main.promqlTestCase" {
        /// The query.
        expr: String,
        /// The time since the start.
        eval_time: Millis,
        /// The result.
        exp_samples: Vec<ExpectedSample>,
    }
}

section! {
    /// A series in a result.
    ExpectedSample = "main.sample" {
        /// The labels.
        labels: String,
        /// The value of a float.
        value: Float,
        /// The value of a histogram.
        histogram: String,
    }
}

/// A number, which may be `.inf` or `.nan`.
#[derive(Clone, Copy, Debug, Default)]
pub struct Float(pub f64);

impl Decode for Float {
    const GO_TYPE: &'static str = f64::GO_TYPE;

    fn decode(node: &Node) -> Result<Self, Error> {
        Ok(Self(
            match String::decode(node)
                .unwrap_or_default()
                .to_lowercase()
                .as_str()
            {
                ".inf" | "+.inf" => f64::INFINITY,
                "-.inf" => f64::NEG_INFINITY,
                ".nan" => f64::NAN,
                _ => f64::decode(node)?,
            },
        ))
    }
}

impl TestFile {
    /// Parses a file in `directory`, and replaces its patterns by paths. Also returns the patterns that match nothing.
    ///
    /// # Errors
    /// [`Error`]
    pub fn parse(text: &str, directory: &Path) -> Result<(Self, Vec<String>), Error> {
        let root = yaml::parse(text)?;
        let mut file = if root.is_null() {
            Self::default()
        } else {
            Self::decode(&root)?
        };
        let mut patterns = Vec::from_iter(
            file.rule_files
                .iter()
                .map(|pattern| joined(directory, pattern)),
        );
        file.rule_files = patterns.iter().flat_map(|pattern| glob(pattern)).collect();
        patterns.retain(|pattern| glob(pattern).is_empty());
        Ok((file, patterns))
    }

    /// Reads the groups of the rule files, in their order of evaluation.
    ///
    /// # Errors
    /// All errors of the first file that has any.
    pub fn groups(
        &self,
        ignores_unknown_fields: bool,
        context: &ParseContext<'_>,
    ) -> Result<Vec<RuleGroup>, Vec<String>> {
        let (mut groups, unknown) = (
            Vec::<RuleGroup>::new(),
            if ignores_unknown_fields {
                UnknownFields::Ignore
            } else {
                UnknownFields::Reject
            },
        );
        for path in &self.rule_files {
            let text =
                read_text(Path::new(path)).map_err(|error| vec![format!("{path}: {error}")])?;
            let parsed = rules::parse(path, &text, NameValidation::default(), context, unknown);
            groups.retain(|group| group.file != *path);
            groups.extend(parsed.map_err(|all| {
                Vec::from_iter(all.iter().map(|error| format!("{path}: {error}")))
            })?);
        }
        groups.sort_by_key(|group| {
            self.group_eval_order
                .iter()
                .position(|name| *name == group.name)
                .unwrap_or(0)
        });
        Ok(groups)
    }
}
