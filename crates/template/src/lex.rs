//! Splits a template into plain text and actions, and actions into tokens.
use model::quote::unquote;

/// A syntax error with its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct SyntaxError {
    /// The line, from 1.
    pub(super) line: usize,
    pub(super) what: String,
}

/// A part of a template.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Segment {
    /// Text that is copied to the output.
    Text(String),
    /// An action between `{{` and `}}`.
    Action { line: usize, tokens: Vec<Token> },
}

/// A token of an action.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Token {
    /// `$x`, including the dollar sign. `$` alone is the data of the template.
    Variable(String),
    /// `.x`, without the dot. `.` alone has an empty name.
    Field(String),
    /// A keyword, a function, `true`, `false` or `nil`.
    Word(String),
    Int(i64),
    Float(f64),
    Text(String),
    /// `:=`
    Declare,
    /// `=`
    Assign,
    Pipe,
    Comma,
    Open,
    Close,
    /// White space, which distinguishes `a.b` from the two arguments `a .b`.
    Blank,
}

/// Splits `text` into segments.
pub(super) fn lex(text: &str) -> Result<Vec<Segment>, SyntaxError> {
    let (mut segments, mut rest, mut line) = (Vec::new(), text, 1);
    let mut trim_next = false;
    loop {
        let action = rest.find("{{");
        let mut plain = &rest[..action.unwrap_or(rest.len())];
        line += plain.matches('\n').count();
        if trim_next {
            plain = plain.trim_start();
        }
        let Some(start) = action else {
            push_text(&mut segments, plain);
            return Ok(segments);
        };
        rest = &rest[start + 2..];
        if let Some(trimmed) = rest
            .strip_prefix('-')
            .filter(|r| r.starts_with(char::is_whitespace))
        {
            plain = plain.trim_end();
            rest = trimmed;
        }
        push_text(&mut segments, plain);
        let unclosed = |what: &str| SyntaxError {
            line,
            what: what.to_owned(),
        };
        let inside = rest.trim_start();
        let (action, end) = if inside.starts_with("/*") {
            let end = inside
                .find("*/")
                .ok_or_else(|| unclosed("unclosed comment"))?;
            rest = &inside[end + 2..];
            let end = rest
                .find("}}")
                .ok_or_else(|| unclosed("comment ends before closing delimiter"))?;
            (None, end)
        } else {
            let end = end_of_action(rest).ok_or_else(|| unclosed("unclosed action"))?;
            (Some(rest), end)
        };
        let body = &rest[..end];
        let closing = body
            .strip_suffix('-')
            .filter(|b| b.is_empty() || b.ends_with(char::is_whitespace));
        trim_next = closing.is_some();
        if action.is_some() {
            let tokens =
                tokens(closing.unwrap_or(body)).map_err(|what| SyntaxError { line, what })?;
            segments.push(Segment::Action { line, tokens });
        }
        line += body.matches('\n').count();
        rest = &rest[end + 2..];
    }
}

fn push_text(segments: &mut Vec<Segment>, text: &str) {
    if !text.is_empty() {
        segments.push(Segment::Text(text.to_owned()));
    }
}

/// Returns the position of the `}}` that ends an action, ignoring quoted strings.
fn end_of_action(text: &str) -> Option<usize> {
    let bytes = text.as_bytes();
    let mut at = 0;
    while at < bytes.len() {
        match bytes[at] {
            b'"' | b'`' | b'\'' => at = end_of_quoted(bytes, at)?,
            b'}' if bytes.get(at + 1) == Some(&b'}') => return Some(at),
            _ => at += 1,
        }
    }
    None
}

/// Returns the position after the quoted string that begins at `start`.
fn end_of_quoted(bytes: &[u8], start: usize) -> Option<usize> {
    let quote = bytes[start];
    let mut at = start + 1;
    loop {
        match bytes.get(at)? {
            b'\\' if quote != b'`' => at += 2,
            byte if *byte == quote => return Some(at + 1),
            _ => at += 1,
        }
    }
}

/// Splits the content of an action into tokens.
fn tokens(action: &str) -> Result<Vec<Token>, String> {
    let (mut tokens, mut at) = (Vec::new(), 0);
    let is_name = |c: char| c.is_alphanumeric() || c == '_';
    while let Some(first) = action[at..].chars().next() {
        let rest = &action[at..];
        let name_from = |skip: usize| {
            let tail = &rest[skip..];
            skip + tail.find(|c| !is_name(c)).unwrap_or(tail.len())
        };
        let (token, len) = match first {
            c if c.is_whitespace() => {
                let len = rest
                    .find(|c: char| !c.is_whitespace())
                    .unwrap_or(rest.len());
                (Token::Blank, len)
            }
            '|' => (Token::Pipe, 1),
            ',' => (Token::Comma, 1),
            '(' => (Token::Open, 1),
            ')' => (Token::Close, 1),
            ':' if rest.starts_with(":=") => (Token::Declare, 2),
            '=' => (Token::Assign, 1),
            '$' => {
                let len = name_from(1);
                (Token::Variable(rest[..len].to_owned()), len)
            }
            '.' if !rest[1..].starts_with(|c: char| c.is_ascii_digit()) => {
                let len = name_from(1);
                (Token::Field(rest[1..len].to_owned()), len)
            }
            '"' | '`' | '\'' => {
                let end = end_of_quoted(rest.as_bytes(), 0).ok_or("unterminated quoted string")?;
                (quoted(&rest[..end])?, end)
            }
            c if c.is_ascii_digit() || matches!(c, '.' | '-' | '+') => {
                let mut len = 1;
                for c in rest[1..].chars() {
                    let exponent = matches!(rest.as_bytes()[len - 1], b'e' | b'E');
                    if !(is_name(c) || c == '.' || (exponent && matches!(c, '+' | '-'))) {
                        break;
                    }
                    len += c.len_utf8();
                }
                (number(&rest[..len])?, len)
            }
            c if is_name(c) => {
                let len = name_from(0);
                (Token::Word(rest[..len].to_owned()), len)
            }
            c => return Err(format!("unexpected {c:?} in command")),
        };
        tokens.push(token);
        at += len;
    }
    Ok(tokens)
}

/// Parses a decimal or hexadecimal integer or a float.
fn number(text: &str) -> Result<Token, String> {
    let plain = text.replace('_', "");
    let digits = plain.trim_start_matches(['+', '-']).to_ascii_lowercase();
    let sign = &plain[..plain.len() - digits.len()];
    let prefixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8)];
    let based = prefixes
        .into_iter()
        .find_map(|(prefix, radix)| Some((digits.strip_prefix(prefix)?, radix)));
    let (digits, radix) = based
        .filter(|(rest, _)| !rest.is_empty())
        .unwrap_or((&digits, 10));
    let int = i64::from_str_radix(&format!("{sign}{digits}"), radix);
    if let Ok(int) = int {
        return Ok(Token::Int(int));
    }
    let float = plain
        .parse()
        .map_err(|_| format!("bad number syntax: {text:?}"))?;
    Ok(Token::Float(float))
}

/// Parses a quoted string or a character constant, which is an integer.
fn quoted(text: &str) -> Result<Token, String> {
    // YAML may have turned an escape into a line break.
    let literal = if text.starts_with('`') {
        text.to_owned()
    } else {
        text.replace('\n', "\\n")
    };
    let unquoted = unquote(&literal).ok_or_else(|| format!("bad escape in {text}"))?;
    if text.starts_with('\'') {
        let mut chars = unquoted.chars();
        let character = chars.next().filter(|_| chars.next().is_none());
        let character = character.ok_or_else(|| format!("malformed character constant: {text}"))?;
        return Ok(Token::Int(i64::from(u32::from(character))));
    }
    Ok(Token::Text(unquoted))
}
