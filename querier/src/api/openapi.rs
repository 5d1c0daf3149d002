//! `/openapi.yaml`
use axum::{http::header, response::IntoResponse};
use schemars::generate::SchemaSettings;
use serde_json::json;

use super::routes::{self, PROTOBUF, Route};

const HEAD: &str = concat!(
    "openapi: 3.1.0
info: {title: Pleiades, version: ",
    env!("CARGO_PKG_VERSION"),
    "}
components:
  schemas:
    Envelope:
      type: object
      required: [status]
      properties:
        status: {enum: [success, error]}
        data: {}
        errorType: {type: string}
        error: {type: string}
        warnings: {type: array, items: {type: string}}
        infos: {type: array, items: {type: string}}
paths:
"
);
const ENVELOPE: &str = "application/json: {schema: {$ref: '#/components/schemas/Envelope'}}";

pub(super) async fn document() -> impl IntoResponse {
    let mut text = HEAD.to_owned();
    for route in routes::all() {
        text += &format!("  {}:\n", route.path);
        for method in route.methods {
            text += &format!("    {method}:\n");
            text.extend(
                operation(&route)
                    .iter()
                    .map(|line| format!("      {line}\n")),
            );
        }
    }
    (
        [(header::CONTENT_TYPE, "application/yaml; charset=utf-8")],
        text,
    )
}

fn operation(route: &Route) -> Vec<String> {
    let class = format!("{:?}", route.class).to_lowercase();
    let mut lines = vec![
        format!("summary: {}", route.summary),
        format!("x-access: {class}"),
    ];
    lines.extend((!route.parameters.is_empty()).then(|| "parameters:".to_owned()));
    for parameter in route.parameters.split_whitespace() {
        let name = parameter.trim_end_matches('!');
        let place = if route.path.contains(&format!("{{{name}}}")) {
            "path"
        } else {
            "query"
        };
        let kind = if name.ends_with("[]") {
            "array, items: {type: string}"
        } else {
            "string"
        };
        lines.push(format!(
            "- {{name: '{name}', in: {place}, required: {}, schema: {{type: {kind}}}}}",
            name != parameter
        ));
    }
    lines.extend(
        (route.methods == ["post"])
            .then(|| format!("requestBody: {{required: true, content: {{{PROTOBUF}: {{}}}}}}")),
    );
    lines.push("responses:".to_owned());
    lines.push(match route.content_type {
        Some("") => "  '204': {description: Done}".to_owned(),
        Some(kind) => format!("  '200': {{description: Success, content: {{{kind}: {{}}}}}}"),
        None => format!(
            "  '200': {{description: Success, content: {{{}}}}}",
            json_content(route)
        ),
    });
    lines.push(format!(
        "  default: {{description: Failure, content: {{{ENVELOPE}, text/plain: {{}}}}}}"
    ));
    lines
}

fn json_content(route: &Route) -> String {
    let Some(data) = route.data else {
        return ENVELOPE.to_owned();
    };
    let settings =
        SchemaSettings::draft2020_12().with(|settings| settings.inline_subschemas = true);
    let data = data(&mut settings.into_generator());
    let schema = json!({"$ref": "#/components/schemas/Envelope", "properties": {"data": data}});
    format!("application/json: {{schema: {schema}}}")
}
