//! The functions that templates can call: those of Go, then those of Prometheus.
use std::cmp::Ordering;

use model::{parse_duration, quote::quote};
use url::form_urlencoded::byte_serialize;

use super::{Context, humanize, patterns::Patterns, printf::printf, time, value::Value};

/// The names of all functions. `and` and `or` evaluate their arguments lazily, in [`super::execute`].
const NAMES: &[&str] = &[
    "and",
    "or",
    "not",
    "len",
    "index",
    "slice",
    "html",
    "js",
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
pub(super) fn call(
    name: &str,
    args: Vec<Value>,
    context: &Context<'_>,
    patterns: &mut Patterns,
) -> Result<Value, String> {
    let fail = |what: String| format!("error calling {name}: {what}");
    if let ("query", [Value::Text(text)]) = (name, &args[..]) {
        return query(text, context).map_err(fail);
    }
    go_function(name, &args)
        .or_else(|| prometheus_function(name, &args, context, patterns))
        .unwrap_or_else(|| {
            let types: Vec<&str> = args.iter().map(Value::type_name).collect();
            Err(format!(
                "wrong number or type of arguments: ({})",
                types.join(", ")
            ))
        })
        .and_then(|value| value.charge(context.budget, 0).map(|()| value))
        .map_err(fail)
}

/// Runs a query. Each series is paid for before the next one is converted.
fn query(text: &str, context: &Context<'_>) -> Result<Value, String> {
    let samples = (context.query)(text)?.into_iter().map(|(labels, sample)| {
        let value = Value::from_sample(&labels, sample);
        value.charge(context.budget, 1).map(|()| value)
    });
    samples.collect::<Result<_, _>>().map(Value::List)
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
        ("slice", [value, bounds @ ..]) => slice(value, bounds),
        ("html", args) => ok(V::Text(print(args).chars().map(html_escaped).collect())),
        ("js", args) => ok(V::Text(print(args).chars().map(js_escaped).collect())),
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
fn prometheus_function(
    name: &str,
    args: &[Value],
    context: &Context<'_>,
    patterns: &mut Patterns,
) -> CallResult {
    use Value as V;
    let text = |text: String| ok(V::Text(text));
    match (name, args) {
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
            list.sort_by_cached_key(key);
            ok(V::List(list))
        }
        ("reReplaceAll", [V::Text(pattern), V::Text(to), V::Text(text)]) => Some(
            patterns
                .replace_all(pattern, to, text, context.budget)
                .map(V::Text),
        ),
        ("match", [V::Text(pattern), V::Text(text)]) => Some(
            patterns
                .is_match(pattern, text, context.budget)
                .map(V::Bool),
        ),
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
        ("parseDuration", [V::Text(span)]) => {
            let (sign, span) = span
                .strip_prefix('-')
                .map_or((1.0, &span[..]), |span| (-1.0, span));
            Some(
                parse_duration(span)
                    .map(|span| V::Float(sign * span.as_seconds()))
                    .map_err(|error| error.to_string()),
            )
        }
        ("toTime", [number]) => Some(to_float(number).and_then(time::from_seconds)),
        ("toDuration", [number]) => {
            Some(to_float(number).map(|seconds| V::Duration((seconds * 1e9) as i64)))
        }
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
        (Value::Int(a) | Value::Duration(a), Value::Int(b) | Value::Duration(b)) => Some(a.cmp(b)),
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
        (Value::Text(text), Value::Int(i)) => text
            .as_bytes()
            .get(*i as usize)
            .map(|byte| Value::Int((*byte).into()))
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
        Value::Time(nanos) | Value::Duration(nanos) => Ok(*nanos as f64 / 1e9),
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

/// Returns the part of a text or list from the first of `bounds` to the second. The bounds of a text count bytes.
fn slice(value: &Value, bounds: &[Value]) -> CallResult {
    let (start, end) = match *bounds {
        [] => (0, None),
        [Value::Int(start)] => (start, None),
        [Value::Int(start), Value::Int(end)] => (start, Some(end)),
        _ => return None,
    };
    let range = |len: usize| start as usize..end.map_or(len, |end| end as usize);
    let part = match value {
        Value::Text(text) => text
            .as_bytes()
            .get(range(text.len()))
            .map(|part| Value::Text(String::from_utf8_lossy(part).into_owned())),
        Value::List(list) => list
            .get(range(list.len()))
            .map(|part| Value::List(part.to_vec())),
        _ => return None,
    };
    Some(part.ok_or_else(|| format!("index out of range: {}", end.unwrap_or(start))))
}

fn html_escaped(c: char) -> String {
    match c {
        '<' => "&lt;".to_owned(),
        '>' => "&gt;".to_owned(),
        '&' => "&amp;".to_owned(),
        '"' | '\'' => format!("&#{};", u32::from(c)),
        '\0' => char::REPLACEMENT_CHARACTER.into(),
        _ => c.into(),
    }
}

fn js_escaped(c: char) -> String {
    match c {
        '\\' | '"' | '\'' => format!("\\{c}"),
        '<' | '>' | '&' | '=' | ..' ' | '\u{80}'..='\u{a0}' | '\u{2028}' | '\u{2029}' => {
            format!("\\u{:04X}", u32::from(c))
        }
        _ => c.into(),
    }
}

/// Capitalizes each word.
fn title(words: &str) -> String {
    let mut is_word_start = true;
    let mut text = String::new();
    for c in words.chars() {
        if is_word_start {
            text.extend(c.to_uppercase())
        } else {
            text.push(c)
        }
        // By the rules of Unicode, these characters do not end a word.
        is_word_start =
            !c.is_alphabetic() && (is_word_start || !(c.is_numeric() || "_'.:".contains(c)));
    }
    text
}

/// Escapes a parameter of a URL. Go differs from browsers in two characters.
fn escape(text: &str) -> String {
    String::from_iter(byte_serialize(text.as_bytes()))
        .replace('*', "%2A")
        .replace("%7E", "~")
}

/// Splits an address into host and port. An address of IPv6 has a port only if it is in brackets.
fn host_and_port(address: &str) -> Option<(&str, &str)> {
    match address.strip_prefix('[') {
        Some(rest) => rest.split_once("]:"),
        None => address.split_once(':'),
    }
    .filter(|(_, port)| !port.contains(':'))
}

fn strip_port(address: &str) -> &str {
    host_and_port(address).map_or(address, |(host, _)| host)
}

fn strip_domain(address: &str) -> String {
    let (host, port) = host_and_port(address).unwrap_or((address, ""));
    match host.split_once('.') {
        // An IP address has no domain.
        Some((name, _)) if host.parse::<std::net::IpAddr>().is_err() => {
            format!("{name}:{port}").trim_end_matches(':').to_owned()
        }
        _ => address.to_owned(),
    }
}

fn url_path(url: &str) -> String {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.find('/').map_or_else(String::new, |at| {
        rest[at..].trim_end_matches('/').to_owned()
    })
}
