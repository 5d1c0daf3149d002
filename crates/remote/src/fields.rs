//! A pull parser for the fields of a protobuf message, which borrows from the message.
//!
//! The error texts are those of Prometheus' generated Go code.

/// Why a message does not decode.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FieldError {
    /// The message ends within a field.
    #[error("unexpected EOF")]
    Truncated,
    /// A varint has more than 64 bits.
    #[error("proto: integer overflow")]
    Overflow,
    /// The field number is invalid.
    #[error("proto: illegal tag {0}")]
    Tag(u64),
    /// The wire type is invalid.
    #[error("proto: illegal wireType {0}")]
    WireType(u64),
    /// The wire type does not fit the field.
    #[error("proto: wrong wireType for field {0}")]
    Mismatch(&'static str),
}

/// An encoded value.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Value<'a> {
    Varint(u64),
    Fixed64(u64),
    Bytes(&'a [u8]),
    Fixed32(u32),
}

impl<'a> Value<'a> {
    /// Returns the bytes of a string or an embedded message.
    pub(crate) fn bytes(self, field: &'static str) -> Result<&'a [u8], FieldError> {
        match self {
            Self::Bytes(bytes) => Ok(bytes),
            _ => Err(FieldError::Mismatch(field)),
        }
    }

    /// Returns an integer.
    pub(crate) fn varint(self, field: &'static str) -> Result<u64, FieldError> {
        match self {
            Self::Varint(number) => Ok(number),
            _ => Err(FieldError::Mismatch(field)),
        }
    }

    /// Returns a double.
    pub(crate) fn double(self, field: &'static str) -> Result<f64, FieldError> {
        match self {
            Self::Fixed64(bits) => Ok(f64::from_bits(bits)),
            _ => Err(FieldError::Mismatch(field)),
        }
    }
}

/// The remaining fields of a message.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fields<'a> {
    rest: &'a [u8],
}

impl<'a> Fields<'a> {
    pub(crate) const fn new(message: &'a [u8]) -> Self {
        Self { rest: message }
    }

    /// Returns the number and value of the next field; `None` at the end.
    #[inline(always)]
    pub(crate) fn next(&mut self) -> Result<Option<(u64, Value<'a>)>, FieldError> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        let tag = self.varint()?;
        let number = tag >> 3;
        if number == 0 || number > 0x1fff_ffff {
            return Err(FieldError::Tag(number));
        }
        let value = match tag & 7 {
            0 => Value::Varint(self.varint()?),
            1 => Value::Fixed64(u64::from_le_bytes(self.array()?)),
            2 => {
                let length = self.varint()?;
                let length = usize::try_from(length).map_err(|_| FieldError::Truncated)?;
                Value::Bytes(self.take(length)?)
            }
            5 => Value::Fixed32(u32::from_le_bytes(self.array()?)),
            other => return Err(FieldError::WireType(other)),
        };
        Ok(Some((number, value)))
    }

    /// Returns the next integer of a packed field; `None` at the end.
    pub(crate) fn packed_varint(&mut self) -> Result<Option<u64>, FieldError> {
        if self.rest.is_empty() {
            Ok(None)
        } else {
            self.varint().map(Some)
        }
    }

    /// Returns the number of bytes that were not read yet.
    pub(crate) const fn n_remaining(&self) -> usize {
        self.rest.len()
    }

    #[inline(always)]
    fn varint(&mut self) -> Result<u64, FieldError> {
        // Tags and most lengths have one byte.
        if let [byte @ ..0x80, rest @ ..] = self.rest {
            self.rest = rest;
            return Ok(u64::from(*byte));
        }
        let mut number = 0_u64;
        for (i, byte) in self.rest.iter().enumerate().take(10) {
            if i == 9 && *byte > 1 {
                return Err(FieldError::Overflow);
            }
            number |= u64::from(byte & 0x7f) << (7 * i);
            if byte & 0x80 == 0 {
                self.rest = &self.rest[i + 1..];
                return Ok(number);
            }
        }
        Err(match self.rest.len() {
            ..10 => FieldError::Truncated,
            _ => FieldError::Overflow,
        })
    }

    fn take(&mut self, length: usize) -> Result<&'a [u8], FieldError> {
        let (bytes, rest) = self
            .rest
            .split_at_checked(length)
            .ok_or(FieldError::Truncated)?;
        self.rest = rest;
        Ok(bytes)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], FieldError> {
        let bytes = self.take(N)?;
        Ok(bytes.try_into().expect("`take` returns N bytes"))
    }
}
