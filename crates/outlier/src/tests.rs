use super::*;

/// Records a finding each second: `x` is an error, `t` a timeout, `.` is fine and `c` is common. Returns `A` for each second in which the member is aside.
fn course(findings: &str) -> String {
    #[allow(
        clippy::disallowed_methods,
        reason = "an instant has no other source, and only differences count"
    )]
    let start = Instant::now();
    let mut standing = Standing::default();
    let step = |(letter, second)| {
        let finding = match letter {
            'x' => Finding::Worse(Reason::Error),
            't' => Finding::Worse(Reason::Timeout),
            'c' => Finding::Common,
            _ => Finding::Fine,
        };
        standing.record(finding, start + Duration::from_secs(second));
        standing.aside().map_or('.', |_| 'A')
    };
    findings.chars().zip(0..).map(step).collect()
}

#[test]
fn only_a_difference_to_a_member_that_succeeds_counts() {
    let took = |millis| Trial::Took(Duration::from_millis(millis));
    let timed_out = Trial::TimedOut(Duration::from_secs(2));
    for (own, reference, expected) in [
        (took(400), took(1), Finding::Fine),
        (took(500), took(1), Finding::Worse(Reason::Slow)),
        (took(3000), took(1000), Finding::Fine),
        (timed_out, took(10), Finding::Worse(Reason::Timeout)),
        (timed_out, took(1900), Finding::Common),
        (Trial::Failed, took(1900), Finding::Worse(Reason::Error)),
        (Trial::Failed, timed_out, Finding::Common),
    ] {
        assert_eq!(
            own.against(reference),
            expected,
            "{own:?} against {reference:?}"
        );
    }
}

#[test]
fn rare_and_common_failures_set_nobody_aside() {
    assert!(!course(&"x.......".repeat(20)).contains('A'));
    assert!(!course(&"xxc".repeat(20)).contains('A'));
}

#[test]
fn a_member_must_be_well_for_as_long_as_it_was_sick() {
    assert_eq!(course("x.x.x......"), "....AAAAA..");
    for (n_sick, n_aside) in [(23, 40), (1003, 1300)] {
        let findings = "x".repeat(n_sick) + &".".repeat(400);
        assert_eq!(course(&findings).matches('A').count(), n_aside);
    }
}

#[test]
fn a_flapping_member_soon_stays_aside() {
    assert_eq!(course("t........t"), ".........A");
    let flapping = course(&"xxxxxx......".repeat(10));
    assert!(!flapping[14..].contains('.'), "{flapping}");
}

#[test]
fn old_trouble_is_forgotten() {
    let once = "x".repeat(10) + &".".repeat(700);
    assert_eq!(course(&once.repeat(2)), course(&once).repeat(2));
}
