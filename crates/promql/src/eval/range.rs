//! Functions of range vectors, such as `rate` and `max_over_time`.
//!
//! The windows of consecutive steps overlap, so both ends are moved along the samples of a series in one pass. Functions
//! keep state between windows where that avoids repeated work.
mod absent;
mod call;
mod extended;
mod extreme;
mod function;
mod histogram_rate;
mod mixed;
pub(crate) mod over_time;
pub(crate) mod rate;
pub(crate) mod regression;
mod resets;
mod samples;
mod series_function;
mod smoothing;
mod thinned;
mod window;
mod windows;

pub(super) use call::NameRemoval;
pub(super) use extended::{interpolate, samples_with_edges};
pub(crate) use extreme::{Extreme, ExtremeField};
pub(crate) use function::RangeFunction;
pub(crate) use mixed::MixedFunction;
pub(super) use mixed::interpolate_histograms;
pub(crate) use rate::Extrapolation;
pub(super) use samples::SeriesSamples;
