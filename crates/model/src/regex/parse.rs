//! Parses Go's regular expression syntax into a [`Hir`].
//!
//! ```text
//! alternatives = sequence { "|" sequence }
//! sequence     = { ( group | "\Q" text "\E" | atom ) [ quantifier ] }
//! group        = "(" [ "?P<" name ">" | "?<" name ">" | "?" flags ":" ] alternatives ")" | "(?" flags ")"
//! ```
//!
//! Errors have the messages of Go's `regexp`. `.` matches a line feed by default, because Prometheus wraps each
//! pattern in `(?s:…)`.
//!
//! Source: `regexp/syntax/parse.go` in Go.
use regex_syntax::hir::{Capture, Class, ClassUnicode, Dot, Hir, HirKind, Look, Repetition};

use super::{RegexError, class};

/// The maximum repeat count, also for the product of nested repetitions.
const MAX_REPEAT: u32 = 1000;
/// The maximum nesting of groups. Go allows 1000, but this parser and the compiler of the automaton are recursive.
const MAX_DEPTH: usize = 100;
/// The maximum length of a pattern in bytes.
const MAX_LENGTH: usize = 1 << 20;
/// The maximum of [`Parsed::class_cost`].
const MAX_CLASS_COST: usize = 16 << 20;

const MISSING_ARGUMENT: &str = "missing argument to repetition operator";
const NESTED_REPETITION: &str = "invalid nested repetition operator";
const REPEAT_COUNT: &str = "invalid repeat count";
const MISSING_PAREN: &str = "missing closing )";
const UNEXPECTED_PAREN: &str = "unexpected )";
const MISSING_BRACKET: &str = "missing closing ]";
const CLASS_RANGE: &str = "invalid character class range";
const ESCAPE: &str = "invalid escape sequence";
const TRAILING_BACKSLASH: &str = "trailing backslash at end of expression";
const NAMED_CAPTURE: &str = "invalid named capture";
const PERL: &str = "invalid or unsupported Perl syntax";
const TOO_DEEP: &str = "expression nests too deeply";
/// The error for a pattern whose automaton is too large.
pub(super) const TOO_LARGE: &str = "expression too large";

/// Returns true if the message `what` is followed by the whole pattern rather than by the offending part.
pub(super) fn shows_whole_pattern(what: &str) -> bool {
    [MISSING_PAREN, UNEXPECTED_PAREN, TOO_DEEP, TOO_LARGE].contains(&what)
}

/// A parsed pattern.
pub(super) struct Parsed {
    pub(super) hir: Hir,
    /// The names of the groups from group 1 on.
    pub(super) groups: Vec<Option<Box<str>>>,
    /// The bytes that character classes take, plus the steps to build them. Three bytes of a pattern can cost a million.
    pub(super) class_cost: usize,
}

/// Parses `pattern`.
pub(super) fn parse(pattern: &str) -> Result<Parsed, RegexError> {
    parse_with(pattern, true)
}

/// Like [`parse`], with the initial value of the flag `s`.
pub(super) fn parse_with(pattern: &str, dot_matches_newline: bool) -> Result<Parsed, RegexError> {
    if pattern.len() > MAX_LENGTH {
        return fail(TOO_LARGE, pattern);
    }
    let mut parser = Parser {
        pattern,
        rest: pattern,
        flags: Flags {
            dot_matches_newline,
            ..Flags::default()
        },
        groups: Vec::new(),
        class_cost: 0,
    };
    let hir = parser.alternatives(0)?;
    if !parser.rest.is_empty() {
        return fail(UNEXPECTED_PAREN, pattern);
    }
    Ok(Parsed {
        hir,
        groups: parser.groups,
        class_cost: parser.class_cost,
    })
}

/// The flags set by `(?ims-U)`.
#[derive(Clone, Copy, Default)]
struct Flags {
    fold_case: bool,
    multi_line: bool,
    dot_matches_newline: bool,
    swap_greed: bool,
}

impl Flags {
    fn set(&mut self, letters: &str, value: bool) {
        for (letter, flag) in [
            ('i', &mut self.fold_case),
            ('m', &mut self.multi_line),
            ('s', &mut self.dot_matches_newline),
            ('U', &mut self.swap_greed),
        ] {
            if letters.contains(letter) {
                *flag = value;
            }
        }
    }
}

/// A repetition operator, such as `*?` or `{2,3}`.
struct Quantifier {
    min: u32,
    max: Option<u32>,
    greedy: bool,
}

struct Parser<'p> {
    pattern: &'p str,
    /// The unread end of the pattern. Earlier values serve as positions.
    rest: &'p str,
    flags: Flags,
    groups: Vec<Option<Box<str>>>,
    class_cost: usize,
}

impl<'p> Parser<'p> {
    /// Parses up to a closing parenthesis or the end, inside of `depth` groups.
    fn alternatives(&mut self, depth: usize) -> Result<Hir, RegexError> {
        if depth > MAX_DEPTH {
            return fail(TOO_DEEP, self.pattern);
        }
        let mut branches = vec![self.sequence(depth)?];
        while self.eat("|") {
            branches.push(self.sequence(depth)?);
        }
        Ok(Hir::alternation(branches))
    }

    fn sequence(&mut self, depth: usize) -> Result<Hir, RegexError> {
        let mut parts = Vec::new();
        loop {
            self.quantify_last(&mut parts)?;
            match self.rest.as_bytes() {
                [] | [b'|' | b')', ..] => return Ok(Hir::concat(parts)),
                [b'(', ..] => parts.extend(self.group(depth)?),
                [b'\\', b'Q', ..] => {
                    self.skip(2);
                    let text = self
                        .until(r"\E")
                        .unwrap_or_else(|| self.skip(self.rest.len()));
                    parts.extend(text.chars().map(|c| self.literal(c.into())));
                }
                _ => parts.push(self.atom()?),
            }
        }
    }

    /// Returns `None` for `(?flags)`, whose flags last until the end of the enclosing group.
    fn group(&mut self, depth: usize) -> Result<Option<Hir>, RegexError> {
        let (start, outer_flags) = (self.rest, self.flags);
        let index = self.capture_opening()?;
        if index.is_none() {
            match self.flag_opening() {
                Some(':') => {}
                Some(')') => return Ok(None),
                _ => return self.fail_from(start, PERL),
            }
        }
        let content = self.alternatives(depth + 1)?;
        if !self.eat(")") {
            return fail(MISSING_PAREN, self.pattern);
        }
        self.flags = outer_flags;
        Ok(Some(match index {
            Some(index) => Hir::capture(Capture {
                index,
                name: None,
                sub: Box::new(content),
            }),
            None => content,
        }))
    }

    /// Reads the opening of a capturing group and returns its number. Of other groups, it reads only `(?`.
    fn capture_opening(&mut self) -> Result<Option<u32>, RegexError> {
        let start = self.rest;
        let is_word = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let name = if ["(?P<", "(?<"].iter().any(|p| start != *p && self.eat(p)) {
            match self.until(">") {
                Some(name) if !name.is_empty() && name.chars().all(is_word) => Some(name.into()),
                Some(_) => return self.fail_from(start, NAMED_CAPTURE),
                None => return fail(NAMED_CAPTURE, start),
            }
        } else if self.eat("(?") {
            return Ok(None);
        } else {
            self.skip(1);
            None
        };
        self.groups.push(name);
        Ok(Some(self.groups.len() as u32))
    }

    /// Applies flags such as `im-s` and reads the character after them. Returns `None` for a minus sign without flags.
    fn flag_opening(&mut self) -> Option<char> {
        let enabled = self.skip(span(self.rest, "imsU"));
        let disabled = self.eat("-").then(|| self.skip(span(self.rest, "imsU")));
        self.flags.set(enabled, true);
        self.flags.set(disabled.unwrap_or(""), false);
        self.next().filter(|_| disabled != Some(""))
    }

    /// If a quantifier follows, applies it to the last of `parts`.
    fn quantify_last(&mut self, parts: &mut Vec<Hir>) -> Result<(), RegexError> {
        let start = self.rest;
        let Some(Quantifier { min, max, greedy }) = self.quantifier()? else {
            return Ok(());
        };
        let Some(sub) = parts.pop().map(Box::new) else {
            return self.fail_from(start, MISSING_ARGUMENT);
        };
        let repeated = Hir::repetition(Repetition {
            min,
            max,
            greedy,
            sub,
        });
        if max.unwrap_or(min) > 1 && n_copies(&repeated) > MAX_REPEAT {
            return self.fail_from(start, REPEAT_COUNT);
        }
        parts.push(repeated);
        match self.quantifier()? {
            Some(_) => self.fail_from(start, NESTED_REPETITION),
            None => Ok(()),
        }
    }

    fn quantifier(&mut self) -> Result<Option<Quantifier>, RegexError> {
        let start = self.rest;
        let Some((min, max, rest)) = split_counts(start) else {
            return Ok(None);
        };
        self.rest = rest;
        if !(min..=MAX_REPEAT).contains(&max.unwrap_or(min)) {
            return self.fail_from(start, REPEAT_COUNT);
        }
        let greedy = self.eat("?") == self.flags.swap_greed;
        Ok(Some(Quantifier { min, max, greedy }))
    }

    /// Parses an assertion, or an expression that matches one character.
    fn atom(&mut self) -> Result<Hir, RegexError> {
        let (len, hir) = match self.rest.as_bytes() {
            [b'.', ..] if self.flags.dot_matches_newline => (1, Hir::dot(Dot::AnyChar)),
            [b'.', ..] => (1, Hir::dot(Dot::AnyCharExceptLF)),
            [b'^', ..] if self.flags.multi_line => (1, Hir::look(Look::StartLF)),
            [b'$', ..] if self.flags.multi_line => (1, Hir::look(Look::EndLF)),
            [b'^', ..] => (1, Hir::look(Look::Start)),
            [b'$', ..] => (1, Hir::look(Look::End)),
            [b'\\', b'A', ..] => (2, Hir::look(Look::Start)),
            [b'\\', b'z', ..] => (2, Hir::look(Look::End)),
            [b'\\', b'b', ..] => (2, Hir::look(Look::WordAscii)),
            [b'\\', b'B', ..] => (2, Hir::look(Look::WordAsciiNegate)),
            [b'[', ..] => return self.brackets(),
            _ => {
                return match self.named_class()? {
                    Some(class) => Ok(Hir::class(Class::Unicode(class))),
                    None => self.code_point().map(|code| self.literal(code)),
                };
            }
        };
        self.skip(len);
        Ok(hir)
    }

    /// Parses `[…]`. It has at least one member, so that `[]]` matches a bracket.
    fn brackets(&mut self) -> Result<Hir, RegexError> {
        let (start, mut members) = (self.rest, ClassUnicode::empty());
        self.skip(1);
        let is_negated = self.eat("^");
        while !self.rest.is_empty() {
            members.union(&self.named_class()?.map_or_else(|| self.range(), Ok)?);
            if self.eat("]") {
                if is_negated {
                    members.negate();
                }
                return Ok(Hir::class(Class::Unicode(members)));
            }
            self.add_class_cost(members.ranges().len())?;
        }
        fail(MISSING_BRACKET, start)
    }

    /// Parses `a-z` or `a` inside of brackets.
    fn range(&mut self) -> Result<ClassUnicode, RegexError> {
        let start = self.rest;
        let low = self.code_point()?;
        let has_end = !matches!(self.rest.as_bytes(), [_] | [_, b']', ..]) && self.eat("-");
        let high = if has_end { self.code_point()? } else { low };
        match high.checked_sub(low) {
            None => return self.fail_from(start, CLASS_RANGE),
            Some(width) if self.flags.fold_case => self.add_class_cost(width as usize)?,
            Some(_) => {}
        }
        Ok(self.with_cases(low, high))
    }

    /// Parses a class such as `\d`, `\pL`, `\p{Greek}` or `[:alpha:]`, if one follows.
    fn named_class(&mut self) -> Result<Option<ClassUnicode>, RegexError> {
        let (start, folds) = (self.rest, self.flags.fold_case);
        let found = match *start.as_bytes() {
            [b'[', b':', ..] if start[2..].contains(":]") => {
                self.skip(2);
                self.until(":]").and_then(|name| class::posix(name, folds))
            }
            // The search for `:]` has read the rest of the pattern.
            [b'[', b':', ..] => return self.add_class_cost(start.len() - 2).map(|()| None),
            [b'\\', letter @ (b'p' | b'P'), ..] => {
                self.skip(2);
                let name = if self.eat("{") {
                    self.until("}")
                        .map_or_else(|| fail(CLASS_RANGE, start), Ok)?
                } else {
                    self.skip(self.rest.chars().next().map_or(0, char::len_utf8))
                };
                let found = class::unicode(name, letter == b'P', folds);
                if let Some(class) = &found {
                    // Case folding visits each character of the class.
                    let folding = if folds { char::MAX as usize } else { 0 };
                    self.add_class_cost(size_of_val(class.ranges()) + folding)?;
                }
                found
            }
            [b'\\', letter, ..] if let Some(class) = class::perl(letter.into(), folds) => {
                self.skip(2);
                Some(class)
            }
            _ => return Ok(None),
        };
        match found {
            None => self.fail_from(start, CLASS_RANGE),
            found => Ok(found),
        }
    }

    /// Parses a character or its escape sequence. The pattern must not be at its end.
    fn code_point(&mut self) -> Result<u32, RegexError> {
        let start = self.rest;
        let code = match self.next() {
            Some('\\') if self.rest.is_empty() => return fail(TRAILING_BACKSLASH, ""),
            Some('\\') => self.unescape(),
            plain => plain.map(u32::from),
        };
        code.map_or_else(|| self.fail_from(start, ESCAPE), Ok)
    }

    /// Reads what follows a backslash. If that is invalid, it stops where the excerpt in the error ends.
    fn unescape(&mut self) -> Option<u32> {
        let n_octal = span(self.rest, "01234567").min(3);
        // `\1` to `\7` are not octal numbers.
        if n_octal > 1 || self.rest.starts_with('0') {
            u32::from_str_radix(self.skip(n_octal), 8).ok()
        } else if self.eat("x{") {
            let mut code = self.hex_digit()?;
            while code <= char::MAX.into() && !self.eat("}") {
                code = code * 16 + self.hex_digit()?;
            }
            (code <= char::MAX.into()).then_some(code)
        } else if self.eat("x") {
            let (high, low) = self.hex_digit().zip(self.hex_digit())?;
            Some(high * 16 + low)
        } else {
            match self.next().filter(char::is_ascii)? {
                'a' => Some(0x07),
                // These letters stand for consecutive control characters.
                c if c.is_alphanumeric() => "tnvfr".find(c).map(|i| u32::from('\t') + i as u32),
                c => Some(c.into()),
            }
        }
    }

    fn literal(&self, code: u32) -> Hir {
        Hir::class(Class::Unicode(self.with_cases(code, code)))
    }

    /// Returns the code points from `low` to `high`, with their other cases if case folding is on.
    fn with_cases(&self, low: u32, high: u32) -> ClassUnicode {
        let mut class = class::range(low, high);
        if self.flags.fold_case {
            class.case_fold_simple();
        }
        class
    }

    fn add_class_cost(&mut self, cost: usize) -> Result<(), RegexError> {
        self.class_cost += cost;
        if self.class_cost > MAX_CLASS_COST {
            return fail(TOO_LARGE, self.pattern);
        }
        Ok(())
    }

    /// Reads and returns the next `len` bytes.
    fn skip(&mut self, len: usize) -> &'p str {
        let (skipped, rest) = self.rest.split_at(len);
        self.rest = rest;
        skipped
    }

    fn next(&mut self) -> Option<char> {
        let c = self.rest.chars().next()?;
        self.skip(c.len_utf8());
        Some(c)
    }

    fn hex_digit(&mut self) -> Option<u32> {
        self.next()?.to_digit(16)
    }

    /// Reads `prefix` if it follows.
    fn eat(&mut self, prefix: &str) -> bool {
        let rest = self.rest.strip_prefix(prefix);
        self.rest = rest.unwrap_or(self.rest);
        rest.is_some()
    }

    /// Reads past the next `end`, if there is one, and returns the text before it.
    fn until(&mut self, end: &str) -> Option<&'p str> {
        let (text, rest) = self.rest.split_once(end)?;
        self.rest = rest;
        Some(text)
    }

    /// Returns an error that shows the pattern from `start` to the current position.
    fn fail_from<T>(&self, start: &str, what: &'static str) -> Result<T, RegexError> {
        fail(what, &start[..start.len() - self.rest.len()])
    }
}

fn fail<T>(what: &'static str, expr: &str) -> Result<T, RegexError> {
    Err(RegexError {
        what,
        expr: expr.to_owned(),
    })
}

/// Returns the length of the longest prefix of `text` that consists of `allowed` characters.
fn span(text: &str, allowed: &str) -> usize {
    text.find(|c| !allowed.contains(c)).unwrap_or(text.len())
}

/// Splits `text` into the minimum and maximum of its leading quantifier, and the rest. Counts saturate on overflow.
fn split_counts(text: &str) -> Option<(u32, Option<u32>, &str)> {
    let (list, rest) = match text.split_at_checked(1)? {
        ("*", rest) => return Some((0, None, rest)),
        ("+", rest) => return Some((1, None, rest)),
        ("?", rest) => return Some((0, Some(1), rest)),
        ("{", rest) => rest.split_at(span(rest, "0123456789,")),
        _ => return None,
    };
    let count = |digits: &str| {
        let is_number = !matches!(digits.as_bytes(), [] | [b'0', _, ..]) && !digits.contains(',');
        is_number.then(|| digits.parse().unwrap_or(u32::MAX))
    };
    let (min, max) = match list.split_once(',').unwrap_or((list, list)) {
        (min, "") => (count(min)?, None),
        (min, max) => (count(min)?, Some(count(max)?)),
    };
    Some((min, max, rest.strip_prefix('}')?))
}

/// Returns the largest product of the counts of nested repetitions. `*`, `+` and `?` count as one.
fn n_copies(hir: &Hir) -> u32 {
    match hir.kind() {
        HirKind::Repetition(Repetition { min, max, sub, .. }) => {
            n_copies(sub).saturating_mul(max.unwrap_or(*min).max(1))
        }
        other => other.subs().iter().map(n_copies).max().unwrap_or(1),
    }
}
