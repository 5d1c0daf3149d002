//! Reads for a caller who sees only the series of some teams. Ingesters get ordinary selections, and know nothing of teams.
use merge::Slices;
use model::TimeRange;
use promql::source::Selection;

use super::{ReadError, Reader, Request, Response};

impl Reader {
    /// Teams that differ in several labels need a selection each, whose series are then joined here.
    pub(super) async fn read_restricted(
        &self,
        request: Request<'_>,
        range: TimeRange,
    ) -> Result<Response, ReadError> {
        let restricted = Vec::from_iter(
            request
                .selections
                .iter()
                .map(|one| self.visible.restrict(&one.matchers)),
        );
        let (mut selections, mut firsts) = (Vec::new(), Vec::new());
        for (selection, selectors) in request.selections.iter().zip(&restricted) {
            firsts.push(selections.len());
            selections.extend(selectors.iter().map(|matchers| Selection {
                matchers: matchers.clone(),
                ..selection.clone()
            }));
        }
        let request = Request {
            selections: &selections,
            ..request
        };
        if selections.len() == restricted.len() {
            return self.read_tiers(request, range).await;
        }
        let foreign = Vec::from_iter(
            request
                .foreign
                .iter()
                .map(|(index, slice)| (firsts[*index], slice.clone())),
        );
        // The plan has other selections than the ingesters would get, so the querier aggregates.
        let request = Request {
            aggregation: None,
            foreign: &foreign,
            ..request
        };
        let mut response = self.read_tiers(request, range).await?;
        let mut slices = std::mem::take(&mut response.data.slices).into_iter();
        let joined = restricted
            .iter()
            .map(|selectors| Slices::join(selectors, slices.by_ref().take(selectors.len())));
        response.data.slices = joined.collect();
        Ok(response)
    }
}
