//! Log lines as `key=value` pairs, with Prometheus' keys. Text of users stays within its quotes and its line.
use std::fmt::{self, Write as _};

use model::quote::{is_printable, quote};
use tracing::{
    Event, Subscriber,
    field::{Field, Visit},
};
use tracing_subscriber::{
    field::RecordFields,
    fmt::{
        FmtContext, FormatEvent, FormatFields, FormattedFields,
        format::Writer,
        time::{FormatTime as _, SystemTime},
    },
    registry::LookupSpan,
};

/// Formats events and the fields of their spans.
pub(crate) struct Logfmt;

impl<S: Subscriber + for<'s> LookupSpan<'s>> FormatEvent<S, Self> for Logfmt {
    fn format_event(
        &self,
        context: &FmtContext<'_, S, Self>,
        mut line: Writer<'_>,
        event: &Event<'_>,
    ) -> fmt::Result {
        let (level, source) = (event.metadata().level(), event.metadata().target());
        line.write_str("time=")?;
        SystemTime.format_time(&mut line)?;
        write!(line, " level={level} source={source}")?;
        self.format_fields(line.by_ref(), event)?;
        for span in context.event_scope().into_iter().flatten() {
            if let Some(fields) = span.extensions().get::<FormattedFields<Self>>() {
                line.write_str(fields)?;
            }
        }
        writeln!(line)
    }
}

impl<'w> FormatFields<'w> for Logfmt {
    fn format_fields<R: RecordFields>(&self, mut line: Writer<'w>, fields: R) -> fmt::Result {
        let mut pairs = Pairs(String::new());
        fields.record(&mut pairs);
        line.write_str(&pairs.0)
    }
}

/// Pairs, each after a space.
struct Pairs(String);

impl Visit for Pairs {
    fn record_str(&mut self, field: &Field, value: &str) {
        let key = match field.name() {
            "message" => "msg",
            name => name,
        };
        let is_bare = |c: char| is_printable(c) && !matches!(c, ' ' | '=' | '"' | '\\');
        // Writing to a string does not fail.
        let _ = if !value.is_empty() && value.chars().all(is_bare) {
            write!(self.0, " {key}={value}")
        } else {
            write!(self.0, " {key}={}", quote(value))
        };
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.record_str(field, &format!("{value:?}"));
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, sync::Arc};

    use super::*;

    #[test]
    fn an_event_is_one_line_whatever_its_text() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let lines = tracing_subscriber::fmt()
            .fmt_fields(Logfmt)
            .event_format(Logfmt);
        let subscriber = lines.with_writer(Arc::new(file.reopen().unwrap())).finish();
        tracing::subscriber::with_default(subscriber, || {
            let _span = tracing::info_span!("scrape", shard = 3).entered();
            let job = "a\nlevel=ERROR \u{1b}[31m";
            tracing::warn!(%job, file = "/a.yml", empty = "", "target {job} is \"invalid\"");
        });
        let text = fs::read_to_string(file.path()).unwrap();
        let (time, rest) = text.split_once(' ').unwrap();
        assert!(time.starts_with("time=2") && time.ends_with('Z'), "{time}");
        expect_test::expect![[r#"
            level=WARN source=runtime::logfmt::tests msg="target a\nlevel=ERROR \x1b[31m is \"invalid\"" job="a\nlevel=ERROR \x1b[31m" file=/a.yml empty="" shard=3
        "#]]
        .assert_eq(rest);
    }
}
