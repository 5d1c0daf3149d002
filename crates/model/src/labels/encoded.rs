//! Label sets in the encoding that they have in memory, so that processes can exchange them without converting each label.
use super::Labels;

impl Labels {
    /// Returns the encoding of the set, which is the same in all releases.
    pub fn as_encoded(&self) -> &str {
        &self.0
    }

    /// Decodes the result of [`Self::as_encoded`]. Returns `None` for any other text.
    pub fn from_encoded(encoded: &str) -> Option<Self> {
        let (mut rest, mut last_name) = (encoded, None);
        for _ in 0..take_number(&mut rest)? {
            let name = Some(take_text(&mut rest)?);
            // The first bytes mostly decide, which saves a call of memcmp.
            let [start, last_start] =
                [name, last_name].map(|name| name.and_then(|name: &str| name.bytes().next()));
            if (start <= last_start && name <= last_name) || take_text(&mut rest)?.is_empty() {
                return None;
            }
            last_name = name;
        }
        rest.is_empty().then(|| Self(encoded.into()))
    }
}

fn take_text<'a>(rest: &mut &'a str) -> Option<&'a str> {
    let length = take_number(rest)?;
    let text;
    (text, *rest) = rest.split_at_checked(length)?;
    Some(text)
}

/// Accepts only the shortest form of a number, since equal sets must have equal encodings.
fn take_number(rest: &mut &str) -> Option<usize> {
    let mut number = 0;
    for (i, byte) in rest.bytes().take(5).take_while(u8::is_ascii).enumerate() {
        number |= usize::from(byte & 63) << (6 * i);
        if byte < 64 {
            *rest = &rest[i + 1..];
            return (byte > 0 || i == 0).then_some(number);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn the_encoding_is_stable() {
        let labels = Labels::from_pairs([("b", "é"), ("a", "x")]);
        assert_eq!(labels.as_encoded(), "\x02\x01a\x01x\x01b\x02é");
    }

    #[test]
    fn other_texts_are_rejected() {
        for text in [
            "",
            "\0a",
            "@\0",
            "é\x01",
            "\x01\x01a\0",
            "\x01\x01a\x01é",
            "\x01\x01a\x02x",
            "\x02\x01a\x01x\x01a\x01y",
        ] {
            assert_eq!(Labels::from_encoded(text), None, "{text:?}");
        }
    }

    proptest! {
        #[test]
        fn sets_round_trip(pairs in prop::collection::vec((".{0,3}", ".{0,80}"), 0..5)) {
            let labels = Labels::from_pairs(pairs);
            prop_assert_eq!(Labels::from_encoded(labels.as_encoded()), Some(labels));
        }
    }
}
