//! Converts labels, matchers, time ranges, exemplars and targets to and from messages.
use model::{
    Damage, Deletion, EmptyTimeRange, Exemplar, GroupKey, Labels, MatchOp, Matcher, MatcherError,
    MetricType, Millis, SeriesQuery, Target, TargetOverrides, TargetSettings, TimeRange, Timestamp,
};

use crate::v1;

/// A message is invalid.
#[derive(Debug, thiserror::Error)]
pub enum WireError {
    /// A required field is missing.
    #[error("the message lacks {0}")]
    Missing(&'static str),
    /// A time range ends before its start.
    #[error("bad time range")]
    Range(#[from] EmptyTimeRange),
    /// The regular expression of a matcher does not compile.
    #[error("bad matcher on {name}")]
    Matcher {
        /// The name of the label.
        name: String,
        /// The cause.
        source: MatcherError,
    },
    /// A set of shards cannot be decoded.
    #[error(transparent)]
    Shards(#[from] coverage::DecodeError),
    /// A column cannot be decoded, or its length differs from that of others.
    #[error("bad column of group {group:016x}: {what}")]
    Column {
        /// The key of the group.
        group: u64,
        /// The error.
        what: String,
    },
}

impl From<WireError> for tonic::Status {
    fn from(error: WireError) -> Self {
        Self::invalid_argument(error.to_string())
    }
}

/// Returns each exemplar of `series` with the labels of the series.
pub fn exemplars_of(series: &v1::SeriesExemplars) -> impl Iterator<Item = (Labels, Exemplar)> {
    let labels: Labels = series.labels.as_ref().map(Into::into).unwrap_or_default();
    let exemplars = series.exemplars.iter();
    exemplars.map(move |exemplar| (labels.clone(), exemplar.into()))
}

/// The reverse of [`exemplars_of`]: returns one message for each run of exemplars with the same series.
pub fn exemplar_messages<'a>(
    all: impl IntoIterator<Item = &'a (Labels, Exemplar)>,
) -> Vec<v1::SeriesExemplars> {
    let message = |run: &[&(Labels, Exemplar)]| v1::SeriesExemplars {
        labels: Some((&run[0].0).into()),
        exemplars: run.iter().map(|(_, one)| one.into()).collect(),
    };
    let all = Vec::from_iter(all);
    all.chunk_by(|a, b| a.0 == b.0).map(message).collect()
}

impl From<&Exemplar> for v1::Exemplar {
    fn from(exemplar: &Exemplar) -> Self {
        Self {
            labels: Some((&exemplar.labels).into()),
            value: exemplar.value,
            time_millis: exemplar.at.as_millis(),
            is_timed: exemplar.has_timestamp,
        }
    }
}

impl From<&v1::Exemplar> for Exemplar {
    fn from(exemplar: &v1::Exemplar) -> Self {
        Self {
            labels: exemplar.labels.as_ref().map(Into::into).unwrap_or_default(),
            value: exemplar.value,
            at: Timestamp::from_millis(exemplar.time_millis),
            has_timestamp: exemplar.is_timed,
        }
    }
}

impl From<&[Matcher]> for v1::Selector {
    fn from(matchers: &[Matcher]) -> Self {
        let op = |op| match op {
            MatchOp::Equal => v1::matcher::Op::Equal,
            MatchOp::NotEqual => v1::matcher::Op::NotEqual,
            MatchOp::Regex => v1::matcher::Op::Regex,
            MatchOp::NotRegex => v1::matcher::Op::NotRegex,
        };
        let matcher = |m: &Matcher| v1::Matcher {
            op: op(m.op()).into(),
            name: m.name().to_owned(),
            value: m.value().to_owned(),
        };
        Self {
            matchers: matchers.iter().map(matcher).collect(),
        }
    }
}

impl TryFrom<&v1::Selector> for Vec<Matcher> {
    type Error = WireError;

    fn try_from(selector: &v1::Selector) -> Result<Self, WireError> {
        let matcher = |m: &v1::Matcher| {
            let op = match m.op() {
                v1::matcher::Op::Equal => MatchOp::Equal,
                v1::matcher::Op::NotEqual => MatchOp::NotEqual,
                v1::matcher::Op::Regex => MatchOp::Regex,
                v1::matcher::Op::NotRegex => MatchOp::NotRegex,
            };
            Matcher::new(op, &m.name, &m.value).map_err(|source| WireError::Matcher {
                name: m.name.clone(),
                source,
            })
        };
        selector.matchers.iter().map(matcher).collect()
    }
}

impl From<&Deletion> for v1::Deletion {
    fn from(deletion: &Deletion) -> Self {
        Self {
            number: deletion.number,
            selectors: deletion.selectors.iter().map(|s| s[..].into()).collect(),
            range: Some(deletion.range.into()),
            committed_millis: deletion.committed.as_millis(),
        }
    }
}

impl TryFrom<&v1::Deletion> for Deletion {
    type Error = WireError;

    fn try_from(deletion: &v1::Deletion) -> Result<Self, WireError> {
        let selectors = deletion.selectors.iter().map(TryInto::try_into);
        let range = deletion.range.ok_or(WireError::Missing("a time range"))?;
        Ok(Self {
            number: deletion.number,
            selectors: selectors.collect::<Result<_, _>>()?,
            range: range.try_into()?,
            committed: Timestamp::from_millis(deletion.committed_millis),
        })
    }
}

impl From<&SeriesQuery> for v1::LabelsRequest {
    fn from(query: &SeriesQuery) -> Self {
        Self {
            selectors: query.selectors.iter().map(|s| s[..].into()).collect(),
            range: Some(query.range.into()),
            limit: query.limit.map_or(0, |limit| limit as u64),
        }
    }
}

impl TryFrom<v1::LabelsRequest> for SeriesQuery {
    type Error = WireError;

    fn try_from(request: v1::LabelsRequest) -> Result<Self, WireError> {
        let range = request.range.ok_or(WireError::Missing("a time range"))?;
        let selectors = request.selectors.iter().map(TryInto::try_into);
        Ok(Self {
            selectors: selectors.collect::<Result<_, _>>()?,
            range: range.try_into()?,
            limit: usize::try_from(request.limit).ok().filter(|n| *n > 0),
        })
    }
}

impl From<Damage> for v1::Damage {
    fn from(damage: Damage) -> Self {
        Self {
            group: damage.group.map(|group| group.0),
            text: damage.text,
        }
    }
}

impl From<v1::Damage> for Damage {
    fn from(damage: v1::Damage) -> Self {
        Self {
            group: damage.group.map(GroupKey),
            text: damage.text,
        }
    }
}

impl From<TimeRange> for v1::TimeRange {
    fn from(range: TimeRange) -> Self {
        Self {
            start_millis: range.start().as_millis(),
            end_millis: range.end().as_millis(),
        }
    }
}

impl TryFrom<v1::TimeRange> for TimeRange {
    type Error = WireError;

    fn try_from(range: v1::TimeRange) -> Result<Self, WireError> {
        Ok(Self::new(
            Timestamp::from_millis(range.start_millis),
            Timestamp::from_millis(range.end_millis),
        )?)
    }
}

impl From<&Target> for v1::Target {
    fn from(target: &Target) -> Self {
        Self {
            discovered: Some((&target.discovered).into()),
            ..Self::without_discovered(target)
        }
    }
}

impl v1::Target {
    /// Converts all of `target` but its discovered labels.
    pub fn without_discovered(target: &Target) -> Self {
        let settings = &target.settings;
        let overrides = settings.overrides.as_deref();
        let param = |(name, values): &(String, Vec<String>)| v1::Param {
            name: name.clone(),
            values: values.clone(),
        };
        Self {
            labels: Some((&target.labels).into()),
            discovered: None,
            job: target.job.clone(),
            section: target.section,
            scheme: settings.scheme.clone(),
            address: settings.address.clone(),
            metrics_path: settings.metrics_path.clone(),
            params: settings.params.iter().map(param).collect(),
            interval_millis: settings.interval.as_millis(),
            timeout_millis: settings.timeout.as_millis(),
            native_histograms: overrides.and_then(|o| o.native_histograms),
            always_classic_histograms: overrides.and_then(|o| o.always_classic_histograms),
            classic_to_nhcb: overrides.and_then(|o| o.classic_to_nhcb),
            unix_socket: overrides.map_or(String::new(), |o| o.unix_socket.to_string()),
            refusal: overrides.map_or(String::new(), |o| o.forced_error.to_string()),
        }
    }
}

impl TryFrom<&v1::Target> for Target {
    type Error = WireError;

    fn try_from(target: &v1::Target) -> Result<Self, WireError> {
        let labels = |labels: &Option<v1::Labels>| labels.as_ref().map(Labels::from);
        let duration = |millis: i64, what| match millis {
            1.. => Ok(Millis::new(millis)),
            _ => Err(WireError::Missing(what)),
        };
        Ok(Self {
            labels: labels(&target.labels).ok_or(WireError::Missing("a target's labels"))?,
            discovered: labels(&target.discovered).unwrap_or_default(),
            job: target.job.clone(),
            section: target.section,
            settings: TargetSettings {
                scheme: target.scheme.clone(),
                address: target.address.clone(),
                metrics_path: target.metrics_path.clone(),
                params: target
                    .params
                    .iter()
                    .map(|p| (p.name.clone(), p.values.clone()))
                    .collect(),
                interval: duration(target.interval_millis, "a target's interval")?,
                timeout: duration(target.timeout_millis, "a target's timeout")?,
                overrides: TargetOverrides {
                    native_histograms: target.native_histograms,
                    always_classic_histograms: target.always_classic_histograms,
                    classic_to_nhcb: target.classic_to_nhcb,
                    unix_socket: target.unix_socket.as_str().into(),
                    forced_error: target.refusal.as_str().into(),
                }
                .boxed(),
            },
        })
    }
}

/// Returns the metric type with the name `name`, or [`MetricType::Unknown`].
pub fn metric_type(name: &str) -> MetricType {
    name.parse().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_survives_the_conversion() {
        let target = Target {
            section: 0,
            labels: Labels::from_pairs([("job", "a"), ("instance", "b")]),
            discovered: Labels::from_pairs([("__address__", "b")]),
            job: "a".to_owned(),
            settings: TargetSettings {
                scheme: "http".to_owned(),
                address: "b:80".to_owned(),
                metrics_path: "/metrics".to_owned(),
                params: vec![("x".to_owned(), vec!["1".to_owned(), "2".to_owned()])],
                interval: Millis::new(15_000),
                timeout: Millis::new(10_000),
                overrides: TargetOverrides {
                    native_histograms: Some(true),
                    classic_to_nhcb: Some(false),
                    unix_socket: "/run/a.sock".into(),
                    forced_error: "too many".into(),
                    ..TargetOverrides::default()
                }
                .boxed(),
            },
        };
        let sent = v1::Target::from(&target);
        assert_eq!(Target::try_from(&sent).unwrap(), target);
        let broken = v1::Target {
            interval_millis: 0,
            ..sent
        };
        assert!(Target::try_from(&broken).is_err());
    }

    #[test]
    fn matchers_survive_the_conversion() {
        let matchers = [
            Matcher::equal("a", "b"),
            Matcher::new(MatchOp::NotRegex, "c", "d.*").unwrap(),
        ];
        let selector = v1::Selector::from(&matchers[..]);
        assert_eq!(Vec::<Matcher>::try_from(&selector).unwrap(), matchers);
    }
}
