//! Writes protobuf fields.
use column::{put_bytes, put_uvarint};
use model::{Labels, Sample, Timestamp};

/// Appends fields to a message.
pub(crate) trait Put {
    fn varint(&mut self, field: u64, value: u64);
    fn double(&mut self, field: u64, value: f64);
    fn bytes(&mut self, field: u64, value: &[u8]);
    /// Appends a message or a packed list, which `write` fills.
    fn nested(&mut self, field: u64, write: impl FnOnce(&mut Self));
    /// Appends a `Label` for each pair, as field 1.
    fn labels(&mut self, labels: &Labels);

    #[inline]
    fn time(&mut self, field: u64, at: Timestamp) {
        self.varint(field, at.as_millis() as u64);
    }

    /// Appends the fields of a `Sample`.
    #[inline]
    fn sample(&mut self, sample: Sample) {
        self.double(1, sample.value);
        self.time(2, sample.at);
    }
}

impl Put for Vec<u8> {
    #[inline]
    fn varint(&mut self, field: u64, value: u64) {
        put_uvarint(self, field << 3);
        put_uvarint(self, value);
    }

    #[inline]
    fn double(&mut self, field: u64, value: f64) {
        put_uvarint(self, field << 3 | 1);
        self.extend_from_slice(&value.to_le_bytes());
    }

    #[inline]
    fn bytes(&mut self, field: u64, value: &[u8]) {
        put_uvarint(self, field << 3 | 2);
        put_bytes(self, value);
    }

    #[inline]
    fn nested(&mut self, field: u64, write: impl FnOnce(&mut Self)) {
        put_uvarint(self, field << 3 | 2);
        let mut at = self.len();
        self.push(0);
        write(self);
        let mut length = self.len() - at - 1;
        while length >= 0x80 {
            self.insert(at, length as u8 | 0x80);
            (at, length) = (at + 1, length >> 7);
        }
        self[at] = length as u8;
    }

    fn labels(&mut self, labels: &Labels) {
        for (name, value) in labels.iter() {
            crate::put_label(self, name.as_bytes(), value.as_bytes());
        }
    }
}
