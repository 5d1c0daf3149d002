//! `/query_exemplars`
use std::{
    collections::{BTreeMap, HashSet},
    sync::Arc,
};

use axum::extract::State;
use cluster::{IngesterClient, IngesterRpc};
use model::{DynSort as _, Exemplar, Labels, TimeRange, Timestamp};
use proto::v1;

use crate::{
    api::{Answered, Api, ApiError, Params, Reply},
    read::Purpose,
};

/// `/api/v1/query_exemplars`
pub(crate) async fn query(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let start = params.time_or("start", Timestamp::MIN)?;
    let end = params.time_or("end", Timestamp::MAX)?;
    let range = TimeRange::new(start, end)
        .map_err(|_| ApiError::bad_data("end timestamp must not be before start timestamp"))?;
    let expr = api.engine.parse(params.get("query")).await?;
    let expr = expr.map_err(|error| ApiError::bad_data(error.to_string()))?;
    let written = Vec::from_iter(expr.selectors().into_iter().map(<[_]>::to_vec));
    api.engine.count_reads(&written);
    let restricted = written
        .iter()
        .flat_map(|selector| api.engine.visible().restrict(selector));
    let selectors = Vec::from_iter(restricted.map(|selector| v1::Selector::from(&selector[..])));
    if selectors.is_empty() {
        return Ok(Reply::of(|json| json.raw("[]")));
    }
    let request = v1::ExemplarsRequest {
        selectors,
        range: Some(range.into()),
    };
    let ask = |ingester: IngesterClient| {
        let request = request.clone();
        let call = |mut rpc: IngesterRpc| async move { rpc.exemplars(request).await };
        ingester.call(call)
    };
    let asked = api.engine.reader.ask(range, Purpose::State, ask).await?;
    let warning = asked.warning();
    let found = merged(
        asked
            .answers
            .into_iter()
            .flat_map(|(_, answer)| answer.series),
    );
    let reply = Reply::of(|json| {
        json.array(&found, |json, (labels, exemplars)| {
            json.object(|fields| {
                fields.labels("seriesLabels", labels);
                fields.objects("exemplars", exemplars, |fields, exemplar| {
                    fields.labels("labels", &exemplar.labels);
                    fields.key("value").value(exemplar.value);
                    fields.key("timestamp").time(exemplar.at);
                });
            });
        });
    });
    Ok(reply.with_warnings(warning))
}

/// Merges the exemplars of all replicas, without duplicates: by series, oldest first.
fn merged(
    answers: impl IntoIterator<Item = v1::SeriesExemplars>,
) -> BTreeMap<Labels, Vec<Exemplar>> {
    let mut all: BTreeMap<Labels, Vec<Exemplar>> = BTreeMap::new();
    for series in answers {
        let labels = series.labels.as_ref().map(Labels::from).unwrap_or_default();
        let exemplars = series.exemplars.iter().map(Exemplar::from);
        all.entry(labels).or_default().extend(exemplars);
    }
    for exemplars in all.values_mut() {
        let mut seen = HashSet::new();
        exemplars.retain(|e| seen.insert((e.at, e.value.to_bits(), e.labels.clone())));
        // Like Prometheus, sorts exemplars of the same time by value.
        exemplars.dyn_sort_by(|a, b| {
            let by_value = a.value.total_cmp(&b.value);
            a.at.cmp(&b.at)
                .then(by_value)
                .then_with(|| a.labels.cmp(&b.labels))
        });
    }
    all
}
