//! Prometheus 3.12 stores the same series for this request, if the deltas that it refuses are left out.
use config::{Otlp, PromotedAttributes, TranslationStrategy};
use expect_test::expect;
use prost::Message as _;
use remote::{Budget, DecodeError};

use super::*;

fn translated(settings: &Settings) -> String {
    let reserve = &mut |_| true;
    let (mut budget, mut text) = (Budget::new(reserve), String::new());
    let request = Encoding::Json
        .decode(include_bytes!("../testdata/request.json"), &mut budget)
        .unwrap();
    assert_eq!(
        Encoding::Protobuf
            .decode(&request.encode_to_vec(), &mut budget)
            .unwrap(),
        request
    );
    let result = translate(
        &request,
        settings,
        budget,
        &mut |labels, series, is_delta| {
            text += &remote::decode_labels(labels)
                .unwrap()
                .to_string()
                .replace(r#", instance="1", job="shop/cart""#, " …");
            text.extend(
                series
                    .samples
                    .iter()
                    .map(|sample| format!(" {}", sample.value)),
            );
            text.extend(
                series
                    .histograms
                    .iter()
                    .map(|(_, native)| format!(" {}", native.as_ref().unwrap())),
            );
            text.extend(
                series
                    .exemplars
                    .iter()
                    .map(|exemplar| format!(" # {}", exemplar.labels)),
            );
            text += if is_delta { " delta\n" } else { "\n" };
            Ok(())
        },
    )
    .unwrap();
    format!(
        "{text}{} rejected {}",
        result.n_rejected,
        result.reason.unwrap_or_default()
    )
}

#[test]
fn with_the_defaults() {
    expect![].assert_eq(&translated(&Settings::default()));
}

#[test]
fn with_all_options() {
    let section = Otlp {
        promote: PromotedAttributes::Listed(vec!["k8s.pod".to_owned()]),
        translation: TranslationStrategy::NoUtf8EscapingWithSuffixes,
        keep_identifying_resource_attributes: true,
        convert_histograms_to_nhcb: true,
        promote_scope_metadata: true,
        ..Otlp::default()
    };
    expect![].assert_eq(&translated(&Settings {
        section,
        deltas: Deltas::Accumulated,
        has_metadata_labels: true,
        ..Settings::default()
    }));
}

#[test]
fn empty_messages_count_with_their_decoded_size() {
    let mut n_left: usize = 1 << 20;
    let reserve = &mut |n_bytes| {
        n_left
            .checked_sub(n_bytes)
            .map(|rest| n_left = rest)
            .is_some()
    };
    let decoded = Encoding::Protobuf.decode(&[0x0a, 0].repeat(10_000), &mut Budget::new(reserve));
    assert_eq!(decoded, Err(DecodeError::TooMuchMemory));
}
