//! OTLP: any body is translated or rejected. Its label sets decode, and its histograms are valid.
#![no_main]
use config::TranslationStrategy as Strategy;
use libfuzzer_sys::fuzz_target;
use otlp::{Deltas, Encoding, Settings};
use remote::{Budget, DecodeError, LabelsError};

fuzz_target!(|input: &[u8]| {
    let mut settings = Settings {
        deltas: Deltas::Stored,
        has_metadata_labels: true,
        ..Settings::default()
    };
    if input.len() % 2 == 1 {
        settings.section.translation = Strategy::NoUtf8EscapingWithSuffixes;
        settings.section.promote = config::PromotedAttributes::AllExcept(Vec::new());
        settings.section.convert_histograms_to_nhcb = true;
        settings.section.promote_scope_metadata = true;
    }
    for encoding in [Encoding::Protobuf, Encoding::Json] {
        let reserve = &mut |_| true;
        let mut budget = Budget::new(reserve);
        if let Ok(request) = encoding.decode(input, &mut budget) {
            let translated =
                otlp::translate(&request, &settings, budget, &mut |labels, series, _| {
                    assert!(matches!(
                        remote::decode_labels(labels),
                        Ok(_) | Err(LabelsError::TooLarge)
                    ));
                    series
                        .histograms
                        .iter()
                        .flat_map(|(_, decoded)| decoded)
                        .for_each(|native| native.check().unwrap());
                    Ok(())
                });
            assert!(matches!(translated, Ok(_) | Err(DecodeError::Invalid(_))));
        }
    }
});
