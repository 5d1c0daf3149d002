//! Unpacks numbers of a fixed width in bits, with a loop of its own for each width.

/// The greatest width: a word of eight bytes contains any such number, whatever the bit offset in its first byte.
pub(super) const MAX_WIDTH: u32 = 57;
/// The greatest count of numbers.
pub(super) const MAX_COUNT: usize = 128;

/// Appends the first `n` numbers in `src`, each plus `minimum`. `width` is from 1 to [`MAX_WIDTH`].
pub(super) fn unpack(src: &[u8], width: u32, n: usize, minimum: i64, dst: &mut Vec<i64>) {
    macro_rules! by_width {
        ($($width:literal)*) => { [$(unpack_width::<$width, { $width * MAX_COUNT / 8 + 8 }>),*] };
    }
    type Unpack = fn(&[u8], usize, i64, &mut Vec<i64>);
    const FUNCTIONS: [Unpack; MAX_WIDTH as usize] = by_width!(
        1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31 32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47
        48 49 50 51 52 53 54 55 56 57
    );
    FUNCTIONS[width as usize - 1](src, n, minimum, dst);
}

/// Eight numbers take `WIDTH` bytes, within which all offsets and shifts are constants.
fn unpack_width<const WIDTH: usize, const PADDED: usize>(
    src: &[u8],
    n: usize,
    minimum: i64,
    dst: &mut Vec<i64>,
) {
    // With the padding, a word can be read at the last number as well.
    let mut padded = [0; PADDED];
    padded[..src.len()].copy_from_slice(src);
    let end = dst.len() + n;
    dst.reserve(n + 8);
    for group in 0..n.min(MAX_COUNT).div_ceil(8) {
        let bytes = &padded[group * WIDTH..][..WIDTH + 8];
        let mut numbers = [0; 8];
        for (i, number) in numbers.iter_mut().enumerate() {
            let word = bytes[i * WIDTH / 8..].first_chunk().copied();
            let word = u64::from_be_bytes(word.unwrap_or_default());
            *number = minimum.wrapping_add((word << (i * WIDTH % 8) >> (64 - WIDTH)) as i64);
        }
        dst.extend(numbers);
    }
    dst.truncate(end);
}
