//! A pull parser for the fields of a protobuf message, which borrows from the message.
//!
//! The error texts are those of Prometheus' generated Go code.
use crate::unzigzag;

/// Why a message does not decode.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FieldError {
    /// The message ends within a field.
    #[error("unexpected EOF")]
    Truncated,
    /// A varint has more than ten bytes.
    #[error("proto: integer overflow")]
    Overflow,
    /// The field number is out of range.
    #[error("proto: illegal tag {0}")]
    Tag(u64),
    /// The wire type does not exist.
    #[error("proto: illegal wireType {0}")]
    WireType(u8),
    /// The wire type does not fit the field with this name.
    #[error("proto: wrong wireType = {0} for field {1}")]
    Mismatch(u8, &'static str),
}

/// The value of a field. Its methods fail if it has another type, and name the `field` then.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Value<'a> {
    /// An integer.
    Varint(u64),
    /// A 64-bit value, which Prometheus' messages use only for doubles.
    Double(f64),
    /// A string, a message or a packed list of numbers.
    Bytes(&'a [u8]),
    /// The wire type of a 32-bit value or a group, which these messages do not use.
    Other(u8),
}

#[expect(
    clippy::missing_errors_doc,
    reason = "the type documents the error of all methods"
)]
impl<'a> Value<'a> {
    const fn mismatch(self, field: &'static str) -> FieldError {
        let wire_type = match self {
            Self::Varint(_) => 0,
            Self::Double(_) => 1,
            Self::Bytes(_) => 2,
            Self::Other(wire_type) => wire_type,
        };
        FieldError::Mismatch(wire_type, field)
    }

    /// Returns an integer.
    #[inline]
    pub const fn varint(self, field: &'static str) -> Result<u64, FieldError> {
        match self {
            Self::Varint(number) => Ok(number),
            other => Err(other.mismatch(field)),
        }
    }

    /// Returns a double.
    #[inline]
    pub const fn double(self, field: &'static str) -> Result<f64, FieldError> {
        match self {
            Self::Double(number) => Ok(number),
            other => Err(other.mismatch(field)),
        }
    }

    /// Returns a string or an embedded message.
    #[inline]
    pub const fn bytes(self, field: &'static str) -> Result<&'a [u8], FieldError> {
        match self {
            Self::Bytes(bytes) => Ok(bytes),
            other => Err(other.mismatch(field)),
        }
    }

    /// Appends a signed integer, or all of a packed list, to `dst`.
    pub fn signed_into(self, dst: &mut Vec<i64>, field: &'static str) -> Result<(), FieldError> {
        if let Self::Varint(number) = self {
            dst.push(unzigzag(number));
            return Ok(());
        }
        let mut packed = Fields(self.bytes(field)?);
        while !packed.0.is_empty() {
            dst.push(unzigzag(packed.varint()?));
        }
        Ok(())
    }

    /// Appends a double, or all of a packed list, to `dst`.
    pub fn doubles_into(self, dst: &mut Vec<f64>, field: &'static str) -> Result<(), FieldError> {
        if let Self::Double(number) = self {
            dst.push(number);
            return Ok(());
        }
        let (numbers, []) = self.bytes(field)?.as_chunks::<8>() else {
            return Err(FieldError::Truncated);
        };
        dst.extend(numbers.iter().map(|bytes| f64::from_le_bytes(*bytes)));
        Ok(())
    }
}

/// Iterates over the numbers and values of the fields of a message, up to its end or the first error.
#[derive(Clone, Debug)]
pub struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    /// Begins at the first field of `message`.
    pub const fn new(message: &'a [u8]) -> Self {
        Self(message)
    }

    /// Returns the bytes that were not read yet.
    pub const fn rest(&self) -> &'a [u8] {
        self.0
    }

    /// Reads a varint that is no field, such as the length before a message.
    ///
    /// # Errors
    /// If it is incomplete or too long.
    #[inline(always)]
    pub fn varint(&mut self) -> Result<u64, FieldError> {
        // Tags and most lengths have one byte.
        if let [byte @ ..0x80, rest @ ..] = self.0 {
            self.0 = rest;
            return Ok(u64::from(*byte));
        }
        let mut number = 0_u64;
        for (i, byte) in self.0.iter().enumerate().take(10) {
            number |= u64::from(byte & 0x7f) << (7 * i);
            if byte & 0x80 == 0 {
                self.0 = &self.0[i + 1..];
                return Ok(number);
            }
        }
        Err(match self.0.len() {
            ..10 => FieldError::Truncated,
            _ => FieldError::Overflow,
        })
    }

    #[inline(always)]
    fn take(&mut self, length: u64) -> Result<&'a [u8], FieldError> {
        let length = usize::try_from(length).map_err(|_| FieldError::Truncated)?;
        self.0.split_off(..length).ok_or(FieldError::Truncated)
    }

    #[inline(always)]
    fn field(&mut self) -> Result<(u64, Value<'a>), FieldError> {
        let tag = self.varint()?;
        let (number, wire_type) = (tag >> 3, (tag & 7) as u8);
        if number == 0 || number >= 1 << 29 {
            return Err(FieldError::Tag(number));
        }
        let value = match wire_type {
            3 => self.skip_group()?,
            _ => self.value(wire_type)?,
        };
        Ok((number, value))
    }

    #[inline(always)]
    fn value(&mut self, wire_type: u8) -> Result<Value<'a>, FieldError> {
        match wire_type {
            0 => self.varint().map(Value::Varint),
            1 => {
                let bytes = self.take(8)?.first_chunk().ok_or(FieldError::Truncated)?;
                Ok(Value::Double(f64::from_le_bytes(*bytes)))
            }
            2 => self.varint().and_then(|n| self.take(n)).map(Value::Bytes),
            5 => self.take(4).map(|_| Value::Other(wire_type)),
            other => Err(FieldError::WireType(other)),
        }
    }

    /// Skips the rest of a group, including nested groups.
    #[cold]
    fn skip_group(&mut self) -> Result<Value<'a>, FieldError> {
        let mut depth = 1_usize;
        while depth > 0 {
            match (self.varint()? & 7) as u8 {
                3 => depth += 1,
                4 => depth -= 1,
                other => _ = self.value(other)?,
            }
        }
        Ok(Value::Other(3))
    }
}

impl<'a> Iterator for Fields<'a> {
    type Item = Result<(u64, Value<'a>), FieldError>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        if self.0.is_empty() {
            return None;
        }
        Some(self.field().inspect_err(|_| self.0 = &[]))
    }
}
