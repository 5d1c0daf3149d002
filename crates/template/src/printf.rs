//! Go's `printf` for template values.
use std::{iter::Peekable, str::Chars};

use model::{
    number::general,
    quote::{quote, quote_char},
};

use super::{budget::MAX_TEXT, value::Value};

/// The flags, width and precision of a directive such as `%-08.2f`.
#[derive(Default)]
struct Directive {
    left: bool,
    zero: bool,
    is_alternative: bool,
    /// What stands before a number that is not negative.
    plus: &'static str,
    width: usize,
    precision: Option<usize>,
}

/// The maximum width and precision.
const MAX_WIDTH: usize = 10_000;

/// The rest of a format and of its arguments.
struct Reader<'a> {
    chars: Peekable<Chars<'a>>,
    args: &'a [Value],
    next_arg: usize,
    is_reordered: bool,
}

/// Formats `args` like Go's `fmt.Sprintf`, which reports wrong arguments in its result.
pub(super) fn printf(format: &str, args: &[Value]) -> String {
    let mut reader = Reader {
        chars: format.chars().peekable(),
        args,
        next_arg: 0,
        is_reordered: false,
    };
    let mut text = String::new();
    // The caller refuses a longer text.
    while text.len() <= MAX_TEXT
        && let Some(c) = reader.chars.next()
    {
        if c != '%' {
            text.push(c);
            continue;
        }
        let directive = reader.directive();
        match reader.chars.next() {
            None => text.push_str("%!(NOVERB)"),
            Some('%') => text.push('%'),
            Some(verb) => match reader.argument() {
                Some(arg) => directive.write(verb, arg, &mut text),
                None if reader.is_reordered => text.push_str(&format!("%!{verb}(BADINDEX)")),
                None => text.push_str(&format!("%!{verb}(MISSING)")),
            },
        }
    }
    if !reader.is_reordered && reader.next_arg < args.len() {
        let extra = args[reader.next_arg..]
            .iter()
            .map(|a| format!("{}={}", a.type_name(), a.print()));
        text.push_str(&format!("%!(EXTRA {})", Vec::from_iter(extra).join(", ")));
    }
    text
}

impl<'a> Reader<'a> {
    /// Reads what stands between `%` and the verb.
    fn directive(&mut self) -> Directive {
        let mut directive = Directive::default();
        while let Some(flag) = self.chars.next_if(|c| "-0+ #".contains(*c)) {
            match flag {
                '-' => directive.left = true,
                '0' => directive.zero = true,
                '#' => directive.is_alternative = true,
                ' ' if directive.plus != "+" => directive.plus = " ",
                _ => directive.plus = "+",
            }
        }
        let width = self.size();
        directive.left |= width < 0;
        directive.width = width.unsigned_abs() as usize;
        if self.chars.next_if_eq(&'.').is_some() {
            directive.precision = self.size().try_into().ok();
        }
        self.index();
        directive
    }

    /// Reads a width or a precision. `*` takes it from an argument.
    fn size(&mut self) -> i64 {
        self.index();
        match self.chars.next_if_eq(&'*').and_then(|_| self.argument()) {
            Some(Value::Int(size)) => (*size).clamp(-(MAX_WIDTH as i64), MAX_WIDTH as i64),
            _ => self.number() as i64,
        }
    }

    /// Reads an optional `[2]`, which chooses the next argument.
    fn index(&mut self) {
        if self.chars.next_if_eq(&'[').is_some() {
            (self.next_arg, self.is_reordered) = (self.number().wrapping_sub(1), true);
            self.chars.next_if_eq(&']');
        }
    }

    /// Reads an optional decimal number and limits it to [`MAX_WIDTH`].
    fn number(&mut self) -> usize {
        let mut number = 0;
        while let Some(digit) = self
            .chars
            .next_if(char::is_ascii_digit)
            .and_then(|c| c.to_digit(10))
        {
            number = (number * 10 + digit as usize).min(MAX_WIDTH);
        }
        number
    }

    fn argument(&mut self) -> Option<&'a Value> {
        self.args.get(self.next_arg).inspect(|_| self.next_arg += 1)
    }
}

impl Directive {
    fn write(&self, verb: char, arg: &Value, text: &mut String) {
        if text.len() > MAX_TEXT {
            return;
        }
        let formatted = match (verb, arg) {
            ('T', _) => self.text('s', arg.type_name()),
            (_, Value::List(list)) => {
                return self.write_all(verb, list.iter().map(|item| (None, item)), text);
            }
            (_, Value::Map(map)) => {
                text.push_str("map");
                return self.write_all(verb, map.iter().map(|(key, item)| (Some(key), item)), text);
            }
            (_, Value::Int(number)) | ('d', Value::Duration(number)) => self.integer(verb, *number),
            (_, Value::Float(number)) => self.float(verb, *number),
            (_, Value::Text(string)) => self.text(verb, string),
            (_, Value::Time(_) | Value::Duration(_)) => self.text(verb, &arg.print()),
            ('t', Value::Bool(_)) | ('v', _) => Some(self.padded("", &arg.print())),
            _ => None,
        };
        if let Some(formatted) = formatted {
            return text.push_str(&formatted);
        }
        text.push_str(&format!("%!{verb}({}=", arg.type_name()));
        self.write('v', arg, text);
        text.push(')');
    }

    /// Applies the directive to each key and item.
    fn write_all<'a>(
        &self,
        verb: char,
        entries: impl Iterator<Item = (Option<&'a String>, &'a Value)>,
        text: &mut String,
    ) {
        text.push('[');
        for (i, (key, item)) in entries.enumerate() {
            text.extend((i > 0).then_some(' '));
            if let Some(key) = key {
                self.write(verb, &Value::Text(key.clone()), text);
                text.push(':');
            }
            self.write(verb, item, text);
        }
        text.push(']');
    }

    fn text(&self, verb: char, text: &str) -> Option<String> {
        let text: String = text
            .chars()
            .take(self.precision.unwrap_or(usize::MAX))
            .collect();
        let hex = || String::from_iter(text.bytes().map(|byte| format!("{byte:02x}")));
        let body = match verb {
            's' | 'v' => text,
            'q' => quote(&text),
            'x' => hex(),
            'X' => hex().to_uppercase(),
            _ => return None,
        };
        Some(self.padded("", &body))
    }

    fn integer(&self, verb: char, number: i64) -> Option<String> {
        let character = u32::try_from(number)
            .ok()
            .and_then(char::from_u32)
            .unwrap_or(char::REPLACEMENT_CHARACTER);
        let amount = number.unsigned_abs();
        let (base, digits) = match verb {
            'd' | 'v' => ("", amount.to_string()),
            'x' => ("0x", format!("{amount:x}")),
            'X' => ("0X", format!("{amount:X}")),
            'o' => ("0", format!("{amount:o}")),
            'b' => ("0b", format!("{amount:b}")),
            'c' => return Some(self.padded("", &character.to_string())),
            'q' => return Some(self.padded("", &quote_char(character))),
            'U' => return Some(self.padded("", &format!("U+{number:04X}"))),
            _ => return None,
        };
        let prefix = [
            self.sign(verb, number < 0),
            if self.is_alternative { base } else { "" },
        ];
        Some(self.padded(
            &prefix.concat(),
            &format!("{digits:0>0$}", self.precision.unwrap_or(0)),
        ))
    }

    fn float(&self, verb: char, number: f64) -> Option<String> {
        let (amount, decimals) = (number.abs(), self.precision.unwrap_or(6));
        let digits = match verb.to_ascii_lowercase() {
            'e' | 'f' | 'g' | 'v' if !number.is_finite() => {
                return Some(
                    Self {
                        zero: false,
                        ..*self
                    }
                    .padded("", &general(number, None)),
                );
            }
            'f' => format!("{amount:.decimals$}"),
            'e' => {
                let text = format!("{amount:.decimals$e}");
                let (mantissa, exponent) = text.split_once('e')?;
                format!("{mantissa}e{:+03}", exponent.parse::<i32>().ok()?)
            }
            'g' | 'v' => general(amount, self.precision),
            _ => return None,
        };
        let digits = if verb.is_uppercase() {
            digits.to_uppercase()
        } else {
            digits
        };
        Some(self.padded(self.sign(verb, number.is_sign_negative()), &digits))
    }

    fn sign(&self, verb: char, is_negative: bool) -> &'static str {
        match (is_negative, verb, self.plus) {
            (true, ..) => "-",
            (_, 'v', "+") => "",
            (.., plus) => plus,
        }
    }

    /// Fills the width. Zeros go between `prefix` and `body`.
    fn padded(&self, prefix: &str, body: &str) -> String {
        let missing = self
            .width
            .saturating_sub(prefix.len() + body.chars().count());
        match (self.left, self.zero) {
            (true, _) => format!("{prefix}{body}{}", " ".repeat(missing)),
            (false, true) => format!("{prefix}{}{body}", "0".repeat(missing)),
            (false, false) => format!("{}{prefix}{body}", " ".repeat(missing)),
        }
    }
}
