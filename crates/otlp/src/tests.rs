//! Prometheus 3.12 stores the same series for this request, if the deltas that it refuses are left out.
use config::{Otlp, PromotedAttributes, TranslationStrategy};
use expect_test::expect;
use remote::{Budget, DecodeError};

use super::*;

fn translated(settings: &Settings) -> String {
    let reserve = &mut |_| true;
    let (mut budget, mut text) = (Budget::new(reserve), String::new());
    let request = Encoding::Json
        .decode(include_bytes!("../testdata/request.json"), &mut budget)
        .unwrap();
    assert_eq!(
        Encoding::Protobuf.decode(&request.0, &mut budget).unwrap(),
        request
    );
    let result = translate(&request, settings, budget, &mut |labels, series, delta| {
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
        text += if delta.is_some() { " delta\n" } else { "\n" };
        Ok(())
    })
    .unwrap();
    format!(
        "{text}{} rejected {}",
        result.n_rejected,
        result.reason.unwrap_or_default()
    )
}

#[test]
fn with_the_defaults() {
    expect![[r#"
        {__name__="http_requests_total", a_b="1;2" …, key_9="1e-7", key_c="true", list="[1,\"x\"]"} 7
        {__name__="cpu_utilization_ratio" …, k8s_pod="own"} 0.5
        {__name__="cpu_utilization_ratio" …} NaN
        {__name__="_3d_speed_meters_per_second" …} -1
        {__name__="latency_milliseconds_sum" …} 9
        {__name__="latency_milliseconds_count" …} 3
        {__name__="latency_milliseconds_bucket" …, le="0.5"} 0
        {__name__="latency_milliseconds_bucket" …, le="5"} 2 # {trace_id="abababababababababababababababab"}
        {__name__="latency_milliseconds_bucket" …, le="+Inf"} 3
        {__name__="size_bytes" …} {count:7, sum:6, [-1e-128,1e-128]:1, (0.9972960560854698,1]:1, (1,1.0027112750502025]:5}
        {__name__="pause_sum" …} 3
        {__name__="pause_count" …} 2
        {__name__="pause" …, quantile="1"} 2
        {__name__="target_info" …, k8s_pod="p"} 1
        1 rejected invalid temporality and type combination for metric "sold"; deltas need --enable-feature=otlp-deltatocumulative"#]].assert_eq(&translated(&Settings::default()));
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
    expect![[r#"
        {"9"="1e-7", __name__="http.requests_total", __type__="counter", _c="true", "a.b"="1", a_b="2" …, "k8s.pod"="p", list="[1,\"x\"]", otel_scope_name="lib"} 7
        {__name__="cpu.utilization_ratio", __type__="gauge" …, "k8s.pod"="own", otel_scope_name="lib"} 0.5
        {__name__="cpu.utilization_ratio", __type__="gauge" …, "k8s.pod"="p", otel_scope_name="lib"} NaN
        {__name__="3d.speed_meters_per_second", __type__="gauge", __unit__="meters_per_second" …, "k8s.pod"="p", otel_scope_name="lib"} -1
        {__name__="latency_milliseconds", __type__="histogram", __unit__="milliseconds" …, "k8s.pod"="p", otel_scope_name="lib"} {count:3, sum:9, (0.5,5]:2, (5,+Inf]:1} # {trace_id="abababababababababababababababab"}
        {__name__="size.bytes", __type__="histogram", __unit__="bytes" …, "k8s.pod"="p", otel_scope_name="lib"} {count:7, sum:6, [-1e-128,1e-128]:1, (0.9972960560854698,1]:1, (1,1.0027112750502025]:5}
        {__name__="pause_sum", __type__="summary" …, "k8s.pod"="p", otel_scope_name="lib"} 3
        {__name__="pause_count", __type__="summary" …, "k8s.pod"="p", otel_scope_name="lib"} 2
        {__name__="pause", __type__="summary" …, "k8s.pod"="p", otel_scope_name="lib", quantile="1"} 2
        {__name__="sold_total", __type__="counter" …, "k8s.pod"="p", otel_scope_name="lib"} 2 delta
        {__name__="target_info" …, "k8s.pod"="p", "service.instance.id"="1", "service.name"="cart", "service.namespace"="shop"} 1
        0 rejected "#]].assert_eq(&translated(&Settings {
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
    let body = [0x0a, 0].repeat(10_000);
    let decoded = Encoding::Protobuf.decode(&body, &mut Budget::new(reserve));
    assert_eq!(decoded, Err(DecodeError::TooMuchMemory));
}
