//! Formats numbers without allocation.
use std::io::Write as _;

/// Appends an integer.
pub(super) fn push_whole(page: &mut Vec<u8>, mut number: u64) {
    let mut digits = [0; 20];
    let mut start = digits.len();
    loop {
        start -= 1;
        digits[start] = b'0' + (number % 10) as u8;
        number /= 10;
        if number == 0 {
            break;
        }
    }
    page.extend_from_slice(&digits[start..]);
}

/// Appends `number / 10^decimals` with that many decimals.
pub(super) fn push_decimal(page: &mut Vec<u8>, number: u64, decimals: u32) {
    let scale = 10_u64.pow(decimals);
    push_whole(page, number / scale);
    // Adding `scale` puts a 1 before the decimals, which keeps their leading zeros. The point then replaces it.
    let point = page.len();
    push_whole(page, scale + number % scale);
    page[point] = b'.';
}

/// Appends a number with the fewest digits that parse to the same value.
pub(super) fn push_float(page: &mut Vec<u8>, number: f64) {
    write!(page, "{number}").expect("writing to a Vec cannot fail");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_written_in_decimal() {
        let mut page = Vec::new();
        for number in [0, 7, 10, u64::MAX] {
            push_whole(&mut page, number);
            page.push(b' ');
        }
        for number in [0, 5, 12_345] {
            push_decimal(&mut page, number, 3);
            page.push(b' ');
        }
        push_float(&mut page, 0.1);
        assert_eq!(page, b"0 7 10 18446744073709551615 0.000 0.005 12.345 0.1");
    }
}
