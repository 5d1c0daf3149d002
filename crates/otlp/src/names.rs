//! The names of metrics, labels and units.
use config::{Otlp, TranslationStrategy as Strategy};
use model::quote::quote;

const UNITS: &str = "d=days h=hours min=minutes s=seconds ms=milliseconds us=microseconds ns=nanoseconds By=bytes KiBy=kibibytes \
    MiBy=mebibytes GiBy=gibibytes TiBy=tibibytes KBy=kilobytes MBy=megabytes GBy=gigabytes TBy=terabytes m=meters V=volts \
    A=amperes J=joules W=watts g=grams Cel=celsius Hz=hertz 1= %=percent";
const DIVISORS: &str = "s=second m=minute h=hour d=day w=week mo=month y=year";

fn escapes(strategy: Strategy) -> bool {
    matches!(
        strategy,
        Strategy::UnderscoreEscapingWithSuffixes | Strategy::UnderscoreEscapingWithoutSuffixes
    )
}

/// Returns the runs of letters, digits and `others` in `text`.
fn words<'t>(text: &'t str, others: &'t str) -> impl Iterator<Item = &'t str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && !others.contains(c))
        .filter(|word| !word.is_empty())
}

/// Replaces each run of other characters than letters, digits and `others` by one underscore.
fn collapsed(text: &str, others: &str) -> String {
    let mut chars = Vec::from_iter(text.chars().map(|c| {
        if c.is_ascii_alphanumeric() || others.contains(c) {
            c
        } else {
            '_'
        }
    }));
    chars.dedup_by(|a, b| (*a, *b) == ('_', '_'));
    chars.into_iter().collect()
}

/// Returns the words for the parts of `unit` before and after a slash. Annotations in braces have none.
fn unit_parts(unit: &str) -> [String; 2] {
    let (main, divisor) = unit.split_once('/').unwrap_or((unit, ""));
    [(main.trim(), UNITS, ""), (divisor.trim(), DIVISORS, "per_")].map(|(part, table, prefix)| {
        if part.is_empty() || part.contains(['{', '}']) {
            return String::new();
        }
        let known = table
            .split(' ')
            .find_map(|entry| entry.strip_prefix(part)?.strip_prefix('='));
        format!("{prefix}{}", known.unwrap_or(part))
    })
}

/// Returns the unit in metadata and in `__unit__`.
pub(crate) fn unit(unit: &str) -> String {
    Vec::from_iter(words(&unit_parts(unit).join("_"), ":")).join("_")
}

/// Returns the name of a metric. `ending` is `total` for a counter, `ratio` for a gauge with the unit 1, or empty.
pub(crate) fn metric(
    name: &str,
    unit: &str,
    ending: &str,
    strategy: Strategy,
) -> Result<String, String> {
    let joined = |parts: Vec<&str>| {
        Vec::from_iter(parts.into_iter().filter(|part| !part.is_empty())).join("_")
    };
    let [main, divisor] = unit_parts(unit);
    let translated = match strategy {
        Strategy::NoTranslation => name.to_owned(),
        Strategy::UnderscoreEscapingWithoutSuffixes => joined(words(name, ":_").collect()),
        Strategy::NoUtf8EscapingWithSuffixes => {
            let stem = without_word(without_word(name, ending), &divisor);
            joined(vec![
                stem,
                if stem.ends_with(&main) { "" } else { &main },
                &divisor,
                ending,
            ])
        }
        Strategy::UnderscoreEscapingWithSuffixes => {
            let (mut parts, main, divisor) = (
                Vec::from_iter(words(name, ":")),
                collapsed(&main, ":"),
                collapsed(&divisor, ":"),
            );
            let divisor = if divisor == "per_" {
                ""
            } else {
                divisor.trim_end_matches('_')
            };
            let main = main.trim_start_matches('_');
            if !parts.contains(&main) {
                parts.push(if divisor.is_empty() {
                    main
                } else {
                    main.trim_end_matches('_')
                });
            }
            parts.retain(|part| *part != ending);
            parts.extend([divisor, ending]);
            joined(parts)
        }
    };
    match translated.bytes().next() {
        None => Err(format!(
            "normalization for metric {} resulted in empty name",
            quote(name)
        )),
        Some(b'0'..=b'9') if escapes(strategy) => Ok(format!("_{translated}")),
        Some(_) => Ok(translated),
    }
}

/// Removes `word` and the character before it from the end of `name`, unless nothing would be left.
fn without_word<'n>(name: &'n str, word: &str) -> &'n str {
    let stem = name
        .strip_suffix(word)
        .filter(|_| !word.is_empty())
        .and_then(|stem| stem.strip_suffix(|_| true));
    stem.filter(|stem| !stem.is_empty()).unwrap_or(name)
}

/// Returns the name of the label for an attribute.
pub(crate) fn label(key: &str, settings: &Otlp) -> Result<String, String> {
    let mut name = key.to_owned();
    if escapes(settings.translation) {
        name = match key
            .strip_prefix("__")
            .and_then(|rest| rest.strip_suffix("__"))
        {
            _ if settings.label_name_preserve_multiple_underscores => {
                key.replace(|c: char| !c.is_ascii_alphanumeric(), "_")
            }
            Some(reserved) => format!("__{}__", collapsed(reserved, "")),
            None => collapsed(key, ""),
        };
        if name.starts_with(|c: char| c.is_ascii_digit()) {
            name.insert_str(0, "key_");
        } else if settings.label_name_underscore_sanitization
            && name.starts_with('_')
            && !name.starts_with("__")
        {
            name.insert_str(0, "key");
        }
    }
    if name.bytes().all(|byte| byte == b'_') {
        return Err(format!(
            "normalization for label name {} resulted in invalid name {}",
            quote(key),
            quote(&name)
        ));
    }
    Ok(name)
}
