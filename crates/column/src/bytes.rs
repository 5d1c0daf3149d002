//! Reading and writing bytes: variable-length integers, fixed words and length-prefixed slices.

/// Encoded bytes are truncated or malformed at `offset`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{what} at byte {offset}")]
pub struct DecodeError {
    /// The offset within the decoded bytes.
    pub offset: usize,
    /// A description of the problem.
    pub what: &'static str,
}

/// Appends `n` as a variable-length integer: seven bits per byte, lowest first.
#[inline]
pub fn put_uvarint(dst: &mut Vec<u8>, mut n: u64) {
    while n >= 0x80 {
        dst.push(n as u8 | 0x80);
        n >>= 7;
    }
    dst.push(n as u8);
}

/// Appends `n` as a variable-length integer that is short for small numbers of either sign.
pub fn put_varint(dst: &mut Vec<u8>, n: i64) {
    put_uvarint(dst, zigzag(n));
}

/// Appends the length of `bytes`, then `bytes`.
pub fn put_bytes(dst: &mut Vec<u8>, bytes: &[u8]) {
    put_uvarint(dst, bytes.len() as u64);
    dst.extend_from_slice(bytes);
}

/// Maps 0, -1, 1, -2 … to 0, 1, 2, 3 …
pub const fn zigzag(n: i64) -> u64 {
    ((n << 1) ^ (n >> 63)) as u64
}

/// The inverse of [`zigzag`].
pub const fn unzigzag(n: u64) -> i64 {
    ((n >> 1) as i64) ^ -((n & 1) as i64)
}

/// Returns the number of bytes that [`put_uvarint`] appends.
pub const fn uvarint_len(n: u64) -> usize {
    (70 - (n | 1).leading_zeros() as usize) / 7
}

/// Reads bytes from front to back.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    src: &'a [u8],
    at: usize,
}

impl<'a> Reader<'a> {
    /// Begins at the first byte of `src`.
    #[inline]
    pub fn new(src: &'a [u8]) -> Self {
        Self { src, at: 0 }
    }

    /// Returns an error at the current offset.
    pub fn error(&self, what: &'static str) -> DecodeError {
        DecodeError {
            offset: self.at,
            what,
        }
    }

    /// Returns the bytes that were not read yet.
    #[inline]
    pub fn rest(&self) -> &'a [u8] {
        &self.src[self.at..]
    }

    /// Checks that all bytes were read.
    ///
    /// # Errors
    /// There are trailing bytes.
    #[inline]
    pub fn finish(&self) -> Result<(), DecodeError> {
        match self.rest() {
            [] => Ok(()),
            _ => Err(self.error("trailing bytes")),
        }
    }

    /// Reads `n` bytes.
    ///
    /// # Errors
    /// Fewer bytes are left.
    #[inline]
    pub fn take(&mut self, n: usize) -> Result<&'a [u8], DecodeError> {
        let bytes = self
            .rest()
            .get(..n)
            .ok_or_else(|| self.error("truncated"))?;
        self.at += n;
        Ok(bytes)
    }

    /// Reads `N` bytes.
    ///
    /// # Errors
    /// Fewer bytes are left.
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let bytes = self.take(N)?;
        Ok(bytes.try_into().expect("`take` returns `N` bytes"))
    }

    /// Reads one byte.
    ///
    /// # Errors
    /// No byte is left.
    #[inline]
    pub fn u8(&mut self) -> Result<u8, DecodeError> {
        Ok(self.array::<1>()?[0])
    }

    /// Reads a little-endian integer of eight bytes.
    ///
    /// # Errors
    /// Fewer bytes are left.
    pub fn u64_le(&mut self) -> Result<u64, DecodeError> {
        Ok(u64::from_le_bytes(self.array()?))
    }

    /// Reads what [`put_uvarint`] wrote.
    ///
    /// # Errors
    /// The integer is truncated or longer than 64 bits.
    #[inline]
    pub fn uvarint(&mut self) -> Result<u64, DecodeError> {
        let (mut n, mut shift) = (0u64, 0u32);
        loop {
            let byte = self.u8()?;
            let bits = u64::from(byte & 0x7f);
            if shift == 63 && bits > 1 || shift > 63 {
                return Err(self.error("varint longer than 64 bits"));
            }
            n |= bits << shift;
            if byte < 0x80 {
                return Ok(n);
            }
            shift += 7;
        }
    }

    /// Reads what [`put_varint`] wrote.
    ///
    /// # Errors
    /// As [`Self::uvarint`].
    #[inline]
    pub fn varint(&mut self) -> Result<i64, DecodeError> {
        self.uvarint().map(unzigzag)
    }

    /// Reads a count or length.
    ///
    /// # Errors
    /// The count is greater than `max`, or as [`Self::uvarint`].
    #[inline]
    pub fn count(&mut self, max: usize) -> Result<usize, DecodeError> {
        let n = self.uvarint()?;
        match usize::try_from(n) {
            Ok(n) if n <= max => Ok(n),
            _ => Err(self.error("count out of bounds")),
        }
    }

    /// Reads what [`put_bytes`] wrote.
    ///
    /// # Errors
    /// Fewer bytes are left than the length says.
    #[inline]
    pub fn bytes(&mut self) -> Result<&'a [u8], DecodeError> {
        let n = self.count(self.rest().len())?;
        self.take(n)
    }

    /// Reads what [`put_bytes`] wrote, as text.
    ///
    /// # Errors
    /// As [`Self::bytes`], or the bytes are not UTF-8.
    pub fn text(&mut self) -> Result<&'a str, DecodeError> {
        let bytes = self.bytes()?;
        std::str::from_utf8(bytes).map_err(|_| self.error("text is not UTF-8"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn varints_read_back(n: u64, m: i64) {
            let mut bytes = Vec::new();
            put_uvarint(&mut bytes, n);
            prop_assert_eq!(bytes.len(), uvarint_len(n));
            put_varint(&mut bytes, m);
            let mut reader = Reader::new(&bytes);
            prop_assert_eq!(reader.uvarint(), Ok(n));
            prop_assert_eq!(reader.varint(), Ok(m));
            prop_assert!(reader.finish().is_ok());
        }

        #[test]
        fn any_bytes_read_or_fail_without_panic(bytes: Vec<u8>) {
            let mut reader = Reader::new(&bytes);
            while reader.uvarint().is_ok() {}
            let _ = Reader::new(&bytes).text();
        }
    }

    #[test]
    fn a_varint_of_more_than_64_bits_is_an_error() {
        let bytes = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x02];
        assert_eq!(
            Reader::new(&bytes).uvarint(),
            Err(DecodeError {
                offset: 10,
                what: "varint longer than 64 bits"
            })
        );
    }
}
