//! The functions that templates can call: those of Go, then those of Prometheus.
use std::cmp::Ordering;

use model::{parse_duration, quote::quote, regex::Regex};
use url::form_urlencoded::byte_serialize;

use super::{Context, humanize, printf::printf, value::Value};

/// The names of all functions. `and` and `or` evaluate their arguments lazily, in [`super::execute`].
const NAMES: &[&str] = &[
    "and",
    "or",
    "not",
    "len",
    "index",
    "print",
    "printf",
    "println",
    "urlquery",
    "eq",
    "ne",
    "lt",
    "le",
    "gt",
    "ge",
    "query",
    "first",
    "label",
    "value",
    "strvalue",
    "args",
    "reReplaceAll",
    "safeHtml",
    "match",
    "title",
    "toUpper",
    "toLower",
    "graphLink",
    "tableLink",
    "sortByLabel",
    "stripPort",
    "stripDomain",
    "humanize",
    "humanize1024",
    "humanizeDuration",
    "humanizePercentage",
    "humanizeTimestamp",
    "toTime",
    "toDuration",
    "now",
    "pathPrefix",
    "externalURL",
    "parseDuration",
    "urlQueryEscape",
];

/// Returns true if the function `name` exists.
pub(super) fn is_function(name: &str) -> bool {
    NAMES.contains(&name)
}

/// Calls the function `name`.
pub(super) fn call(name: &str, args: Vec<Value>, context: &Context<'_>) -> Result<Value, String> {
    let fail = |what: String| format!("error calling {name}: {what}");
    go_function(name, &args)
        .or_else(|| prometheus_function(name, &args, context))
        .unwrap_or_else(|| {
            let types: Vec<&str> = args.iter().map(Value::type_name).collect();
            Err(format!(
                "wrong number or type of arguments: ({})",
                types.join(", ")
            ))
        })
        .map_err(fail)
}

/// `None` if the function does not exist or does not accept the arguments.
type CallResult = Option<Result<Value, String>>;

/// Calls a function of Go's templates.
fn go_function(name: &str, args: &[Value]) -> CallResult {
    use Value as V;
    let compared = |is_expected: fn(Ordering) -> bool| match args {
        [a, b] => Some(match compare(a, b) {
            Some(order) => Ok(V::Bool(is_expected(order))),
            None => Err("incompatible types for comparison".to_owned()),
        }),
        _ => None,
    };
    match (name, args) {
        ("not", [value]) => ok(V::Bool(!value.is_true())),
        ("len", [V::Text(text)]) => ok(V::Int(text.len() as i64)),
        ("len", [V::List(list)]) => ok(V::Int(list.len() as i64)),
        ("len", [V::Map(map)]) => ok(V::Int(map.len() as i64)),
        ("index", [value, keys @ ..]) => Some(keys.iter().try_fold(value.clone(), index)),
        ("print", args) => ok(V::Text(print(args))),
        ("println", args) => {
            let parts: Vec<String> = args.iter().map(V::print).collect();
            ok(V::Text(parts.join(" ") + "\n"))
        }
        ("printf", [V::Text(format), args @ ..]) => ok(V::Text(printf(format, args))),
        ("urlquery", args) => ok(V::Text(escape(&print(args)))),
        ("eq", [value, others @ ..]) if !others.is_empty() => {
            let mut orders = others.iter().map(|other| compare(value, other));
            ok(V::Bool(orders.any(|order| order == Some(Ordering::Equal))))
        }
        ("ne", [a, b]) => ok(V::Bool(compare(a, b) != Some(Ordering::Equal))),
        ("lt", _) => compared(Ordering::is_lt),
        ("le", _) => compared(Ordering::is_le),
        ("gt", _) => compared(Ordering::is_gt),
        ("ge", _) => compared(Ordering::is_ge),
        _ => None,
    }
}

/// Calls a function of Prometheus.
fn prometheus_function(name: &str, args: &[Value], context: &Context<'_>) -> CallResult {
    use Value as V;
    let text = |text: String| ok(V::Text(text));
    match (name, args) {
        ("query", [V::Text(query)]) => Some((context.query)(query).map(|samples| {
            V::List(
                samples
                    .iter()
                    .map(|(labels, sample)| V::from_sample(labels, *sample))
                    .collect(),
            )
        })),
        ("first", [V::List(list)]) => Some(
            list.first()
                .cloned()
                .ok_or_else(|| "first() called on vector with no elements".to_owned()),
        ),
        ("label", [V::Text(label), V::Map(sample)]) => {
            text(label_value(sample.get("Labels"), label))
        }
        ("strvalue", [V::Map(sample)]) => text(label_value(sample.get("Labels"), "__value__")),
        ("value", [V::Map(sample)]) => ok(sample.get("Value").cloned().unwrap_or(V::Nil)),
        ("args", args) => {
            let names: Vec<String> = (0..args.len()).map(|i| format!("arg{i}")).collect();
            ok(V::map(
                names.iter().map(String::as_str).zip(args.iter().cloned()),
            ))
        }
        ("sortByLabel", [V::Text(label), V::List(list)]) => {
            let key = |entry: &Value| match entry {
                V::Map(sample) => label_value(sample.get("Labels"), label),
                _ => String::new(),
            };
            let mut list = list.clone();
            list.sort_by_key(key);
            ok(V::List(list))
        }
        ("reReplaceAll", [V::Text(pattern), V::Text(to), V::Text(text)]) => {
            Some(replace_all(pattern, to, text).map(V::Text))
        }
        ("match", [V::Text(pattern), V::Text(text)]) => Some(is_match(pattern, text).map(V::Bool)),
        ("safeHtml", [V::Text(html)]) => text(html.clone()),
        ("title", [V::Text(words)]) => text(title(words)),
        ("toUpper", [V::Text(word)]) => text(word.to_uppercase()),
        ("toLower", [V::Text(word)]) => text(word.to_lowercase()),
        ("graphLink", [V::Text(expr)]) => text(format!("/graph?g0.expr={}&g0.tab=0", escape(expr))),
        ("tableLink", [V::Text(expr)]) => text(format!("/graph?g0.expr={}&g0.tab=1", escape(expr))),
        ("urlQueryEscape", [V::Text(part)]) => text(escape(part)),
        ("stripPort", [V::Text(address)]) => text(strip_port(address).to_owned()),
        ("stripDomain", [V::Text(address)]) => text(strip_domain(address)),
        ("pathPrefix", []) => text(url_path(context.external_url)),
        ("externalURL", []) => text(context.external_url.to_owned()),
        ("now", []) => ok(V::Float(context.now.as_seconds())),
        ("parseDuration", [V::Text(span)]) => Some(
            parse_duration(span)
                .map(|span| V::Float(span.as_seconds()))
                .map_err(|error| error.to_string()),
        ),
        ("toTime" | "toDuration", [number]) => Some(to_float(number).map(V::Float)),
        (_, [number]) => {
            let form = match name {
                "humanize" => humanize::humanize,
                "humanize1024" => humanize::humanize1024,
                "humanizeDuration" => humanize::humanize_duration,
                "humanizePercentage" => humanize::humanize_percentage,
                "humanizeTimestamp" => humanize::humanize_timestamp,
                _ => return None,
            };
            Some(to_float(number).map(|number| V::Text(form(number))))
        }
        _ => None,
    }
}

fn ok(value: Value) -> CallResult {
    Some(Ok(value))
}

/// Compares two values of the same type.
fn compare(a: &Value, b: &Value) -> Option<Ordering> {
    match (a, b) {
        (Value::Int(a), Value::Int(b)) => Some(a.cmp(b)),
        (Value::Text(a), Value::Text(b)) => Some(a.cmp(b)),
        (Value::Bool(a), Value::Bool(b)) => Some(a.cmp(b)),
        (Value::Float(a), Value::Float(b)) => a.partial_cmp(b),
        (Value::Nil, Value::Nil) => Some(Ordering::Equal),
        _ => None,
    }
}

fn index(value: Value, key: &Value) -> Result<Value, String> {
    match (value, key) {
        (Value::Map(mut map), Value::Text(key)) => {
            Ok(map.remove(key).unwrap_or(Value::Text(String::new())))
        }
        (Value::List(list), Value::Int(i)) => usize::try_from(*i)
            .ok()
            .and_then(|i| list.get(i).cloned())
            .ok_or_else(|| format!("index out of range: {i}")),
        (value, key) => Err(format!(
            "can't index item of type {} with {}",
            value.type_name(),
            key.type_name()
        )),
    }
}

/// Joins values like Go's `fmt.Sprint`, with a space between two values if neither is a string.
fn print(args: &[Value]) -> String {
    let mut text = String::new();
    for (i, arg) in args.iter().enumerate() {
        let is_text = |value: &Value| matches!(value, Value::Text(_));
        if i > 0 && !is_text(arg) && !is_text(&args[i - 1]) {
            text.push(' ');
        }
        text.push_str(&arg.print());
    }
    text
}

fn to_float(value: &Value) -> Result<f64, String> {
    match value {
        Value::Float(number) => Ok(*number),
        Value::Int(number) => Ok(*number as f64),
        Value::Text(text) => text.parse().map_err(|_| {
            format!(
                "strconv.ParseFloat: parsing {}: invalid syntax",
                quote(text)
            )
        }),
        other => Err(format!("can't convert {} to float64", other.type_name())),
    }
}

fn label_value(labels: Option<&Value>, name: &str) -> String {
    match labels {
        Some(Value::Map(labels)) => labels.get(name).map(Value::print).unwrap_or_default(),
        _ => String::new(),
    }
}

/// Compiles a pattern that may match anywhere in a text, unlike [`Regex`].
fn unanchored(pattern: &str) -> Result<regex::Regex, String> {
    // Validates the pattern by Go's syntax first, for its error messages.
    let checked = Regex::new(pattern).map_err(|error| error.to_string())?;
    regex::Regex::new(checked.as_str()).map_err(|error| error.to_string())
}

fn replace_all(pattern: &str, to: &str, text: &str) -> Result<String, String> {
    Ok(unanchored(pattern)?.replace_all(text, to).into_owned())
}

fn is_match(pattern: &str, text: &str) -> Result<bool, String> {
    Ok(unanchored(pattern)?.is_match(text))
}

/// Capitalizes each word.
fn title(words: &str) -> String {
    let mut is_word_start = true;
    let mut text = String::new();
    for c in words.chars() {
        if is_word_start {
            text.extend(c.to_uppercase())
        } else {
            text.extend(c.to_lowercase())
        }
        is_word_start = !c.is_alphanumeric();
    }
    text
}

fn escape(text: &str) -> String {
    byte_serialize(text.as_bytes()).collect()
}

fn strip_port(address: &str) -> &str {
    match address.rsplit_once(':') {
        Some((host, _)) => host.trim_start_matches('[').trim_end_matches(']'),
        None => address,
    }
}

fn strip_domain(address: &str) -> String {
    let (host, port) = match address.rsplit_once(':') {
        Some((host, port)) => (host, Some(port)),
        None => (address, None),
    };
    // An IP address has no domain.
    let short = match host.parse::<std::net::IpAddr>() {
        Ok(_) => host,
        Err(_) => host.split('.').next().unwrap_or(host),
    };
    match port {
        Some(port) => format!("{short}:{port}"),
        None => short.to_owned(),
    }
}

fn url_path(url: &str) -> String {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.find('/').map_or_else(String::new, |at| {
        rest[at..].trim_end_matches('/').to_owned()
    })
}
