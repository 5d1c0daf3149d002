//! The explanation of an answer, which the web UI shows beside it. Not part of Prometheus' API.
use model::N_SHARDS;

use crate::{json::Fields, query::Costs, read::explain::Explanation};

/// Writes the explanation of the answer to the query `text`.
pub(crate) fn write(fields: &mut Fields<'_>, explanation: &Explanation, text: &str, costs: &Costs) {
    // JavaScript counts positions in units of UTF-16.
    let position = |byte: usize| {
        let before = text.get(..byte).unwrap_or(text);
        before.encode_utf16().count() as i64
    };
    fields.objects("parts", &explanation.parts, |fields, (part, cost)| {
        fields
            .integer("start", position(part.span.start))
            .integer("end", position(part.span.end))
            .integer("depth", part.depth as i64)
            .integer("series", cost.n_series as i64)
            .integer("samples", cost.n_samples as i64)
            .number("seconds", cost.time.as_secs_f64());
        fields.boolean("pushedDown", explanation.cuts.contains(&part.span));
    });
    fields.objects("ingesters", &explanation.ingesters, |fields, ingester| {
        fields.string("id", &ingester.id);
        let work = &ingester.work;
        match &work.error {
            None => fields.number("seconds", work.time.as_secs_f64()),
            Some(why) => fields.string("error", why),
        };
        fields
            .integer("shards", work.n_shards() as i64)
            .integer("series", work.n_series as i64)
            .integer("samples", work.n_samples as i64)
            .integer("summarizedSamples", work.n_omitted as i64)
            .integer("bytes", work.n_bytes as i64);
        fields.boolean("hedged", work.is_hedged);
    });
    // Programs that were written for a3da403 read this field.
    fields.integer("pruned", 0);
    fields.string("strategy", explanation.strategy.as_str());
    fields.key("fallbacks").strings(&explanation.fallbacks);
    fields.objects("groups", &explanation.groups, |fields, (handling, n)| {
        fields
            .string("handling", handling.as_str())
            .integer("count", *n as i64);
    });
    if let Some((n_packs, n_bytes)) = explanation.archive {
        fields.key("archive").object(|fields| {
            fields
                .integer("packs", n_packs as i64)
                .integer("downloadedBytes", n_bytes as i64);
        });
    }
    fields.objects("missing", &explanation.gaps, |fields, gap| {
        fields
            .number("start", gap.range.start().as_seconds())
            .number("end", gap.range.end().as_seconds())
            .number("share", gap.n_shards as f64 / N_SHARDS as f64);
    });
    fields
        .number("fetchSeconds", costs.fetching.as_secs_f64())
        .number(
            "totalSeconds",
            (costs.queued + costs.fetching + costs.evaluating).as_secs_f64(),
        );
}
