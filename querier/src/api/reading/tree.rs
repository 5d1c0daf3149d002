//! `/parse_query`: the syntax tree of an expression, for user interfaces.
//!
//! Source: Prometheus, `web/api/v1/translate_ast.go`.
use std::sync::Arc;

use axum::extract::State;
use model::Matcher;
use promql::ast::{
    At, Binary, Call, Cardinality, Duration, DurationExpr, DurationNode, Edges, Expr, Grouping,
    Node, Subquery, TimeModifiers, VectorMatching, VectorSelector,
};

use crate::{
    api::{Answered, Api, ApiError, Params, Reply},
    json::{Fields, Json},
};

/// `/api/v1/parse_query`
pub(crate) async fn parse(State(api): State<Arc<Api>>, params: Params) -> Answered {
    let expr = api.engine.parse(params.get("query")).await?;
    let expr = expr.map_err(|error| ApiError::bad_parameter("query", error))?;
    Ok(Reply::of(|json| write(json, &expr)))
}

fn write(json: &mut Json, expr: &Expr) {
    json.object(|fields| match &expr.node {
        Node::Number(_) => {
            fields
                .string("type", "numberLiteral")
                .string("val", &expr.to_string());
        }
        Node::Duration(seconds) => {
            fields
                .string("type", "numberLiteral")
                .string("val", &seconds.to_string());
        }
        Node::String(text) => {
            fields.string("type", "stringLiteral").string("val", text);
        }
        Node::Paren(inner) => {
            fields.string("type", "parenExpr");
            write(fields.key("expr"), inner);
        }
        Node::Unary(unary) => {
            fields
                .string("type", "unaryExpr")
                .string("op", unary.sign.as_str());
            write(fields.key("expr"), &unary.expr);
        }
        Node::VectorSelector(selector) => {
            fields.string("type", "vectorSelector");
            write_selector(fields, selector);
        }
        Node::MatrixSelector(matrix) => {
            fields.string("type", "matrixSelector");
            write_duration(fields, "range", &matrix.range);
            write_selector(fields, &matrix.selector);
        }
        Node::Subquery(subquery) => write_subquery(fields, subquery),
        Node::Call(call) => write_call(fields, call),
        Node::Aggregate(aggregate) => {
            fields
                .string("type", "aggregation")
                .string("op", aggregate.op.as_str());
            write(fields.key("expr"), &aggregate.expr);
            write_if(fields.key("param"), aggregate.param.as_deref(), write);
            let (labels, is_without) = match &aggregate.grouping {
                Grouping::By(labels) => (labels, false),
                Grouping::Without(labels) => (labels, true),
            };
            fields.key("grouping").strings(labels);
            fields.boolean("without", is_without);
        }
        Node::Binary(binary) => write_binary(fields, binary),
    });
}

/// Writes `value`, or null.
fn write_if<T>(json: &mut Json, value: Option<T>, write: impl FnOnce(&mut Json, T)) {
    match value {
        Some(value) => write(json, value),
        None => json.raw("null"),
    }
}

fn write_selector(fields: &mut Fields<'_>, selector: &VectorSelector) {
    fields.string("name", selector.name.as_deref().unwrap_or_default());
    fields.objects(
        "matchers",
        &selector.matchers,
        |fields, matcher: &Matcher| {
            fields
                .string("name", matcher.name())
                .string("value", matcher.value())
                .string("type", matcher.op().as_str());
        },
    );
    write_time(fields, &selector.time);
    fields.boolean("anchored", selector.edges == Edges::Anchored);
    fields.boolean("smoothed", selector.edges == Edges::Smoothed);
}

fn write_time(fields: &mut Fields<'_>, time: &TimeModifiers) {
    write_duration(fields, "offset", &time.offset);
    let (timestamp, edge) = match time.at {
        Some(At::Instant(at)) => (Some(at.as_millis()), None),
        Some(At::Start) => (None, Some("start")),
        Some(At::End) => (None, Some("end")),
        None => (None, None),
    };
    write_if(fields.key("timestamp"), timestamp, Json::integer);
    write_if(fields.key("startOrEnd"), edge, Json::string);
}

/// Writes the fields `name`, in milliseconds, and `nameExpr`. A duration expression has no value yet, so its milliseconds are 0.
fn write_duration(fields: &mut Fields<'_>, name: &str, duration: &Duration) {
    let (millis, expr) = match duration {
        Duration::Fixed(millis) => (millis.as_millis(), None),
        Duration::Computed(expr) => (0, Some(&**expr)),
    };
    fields.integer(name, millis);
    write_if(
        fields.key(&format!("{name}Expr")),
        expr,
        write_duration_expr,
    );
}

fn write_duration_expr(json: &mut Json, expr: &DurationExpr) {
    json.object(|fields| write_duration_node(fields, &expr.node, false));
}

fn write_duration_node(fields: &mut Fields<'_>, node: &DurationNode, is_wrapped: bool) {
    let (op, [lhs, rhs]) = match node {
        DurationNode::Paren(inner) => return write_duration_node(fields, &inner.node, true),
        DurationNode::Number(value) | DurationNode::Duration(value) => {
            fields
                .string("type", "numberLiteral")
                .string("val", &value.to_string());
            fields.boolean("duration", matches!(node, DurationNode::Duration(_)));
            return;
        }
        DurationNode::Step => ("step", [None, None]),
        DurationNode::Range => ("range", [None, None]),
        DurationNode::Negated(inner) => ("-", [None, Some(&**inner)]),
        DurationNode::MinOf(both) => ("min_of", both.each_ref().map(Some)),
        DurationNode::MaxOf(both) => ("max_of", both.each_ref().map(Some)),
        DurationNode::Binary(op, both) => (op.as_str(), both.each_ref().map(Some)),
    };
    fields.string("type", "durationExpr").string("op", op);
    write_if(fields.key("lhs"), lhs, write_duration_expr);
    write_if(fields.key("rhs"), rhs, write_duration_expr);
    fields.boolean("wrapped", is_wrapped);
}

fn write_subquery(fields: &mut Fields<'_>, subquery: &Subquery) {
    fields.string("type", "subquery");
    write_duration(fields, "range", &subquery.range);
    write_duration(
        fields,
        "step",
        subquery.step.as_ref().unwrap_or(&Duration::ZERO),
    );
    write(fields.key("expr"), &subquery.expr);
    write_time(fields, &subquery.time);
}

fn write_call(fields: &mut Fields<'_>, call: &Call) {
    let signature = call.function.signature();
    fields.string("type", "call");
    fields.key("func").object(|fields| {
        fields.string("name", signature.name);
        let types = signature.args.iter().map(|arg| arg.as_str());
        fields.key("argTypes").strings(types);
        fields
            .integer("variadic", signature.variadic.into())
            .string("returnType", signature.returns.as_str());
    });
    fields.key("args").array(&call.args, write);
}

fn write_binary(fields: &mut Fields<'_>, binary: &Binary) {
    fields
        .string("type", "binaryExpr")
        .string("op", binary.op.as_str());
    write(fields.key("lhs"), &binary.lhs);
    write(fields.key("rhs"), &binary.rhs);
    write_if(
        fields.key("matching"),
        binary.matching.as_ref(),
        write_matching,
    );
    fields.boolean("bool", binary.return_bool);
}

fn write_matching(json: &mut Json, matching: &VectorMatching) {
    let cardinality = match matching.cardinality {
        Cardinality::OneToOne => "one-to-one",
        Cardinality::ManyToOne => "many-to-one",
        Cardinality::OneToMany => "one-to-many",
        Cardinality::ManyToMany => "many-to-many",
    };
    json.object(|fields| {
        fields.string("card", cardinality);
        fields.key("labels").strings(&matching.labels);
        fields.boolean("on", matching.on);
        fields.key("include").strings(&matching.include);
        fields.key("fillValues").object(|fields| {
            write_if(fields.key("lhs"), matching.fill.left, Json::number);
            write_if(fields.key("rhs"), matching.fill.right, Json::number);
        });
    });
}
