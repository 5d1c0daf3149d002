//! Functions of scalars and instant vectors.
mod classic;
pub(crate) mod date;
mod histogram_quantile;
mod histogram_series;
mod info;
mod labels;
pub(crate) mod math;
pub(crate) mod native;
mod natural_order;
mod sort;
mod values;
