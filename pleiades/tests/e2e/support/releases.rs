//! Gives each fixture of `testdata/release` a test of its own.

/// Defines a test for each release, which awaits `$check` with the path of that release's `$file`.
///
/// One more test fails if a release has such a file and is not listed.
macro_rules! test_each_release {
    ($file:literal, $check:ident, { $($test:ident: $release:literal,)+ }) => {
        $(
            #[tokio::test(flavor = "multi_thread")]
            async fn $test() {
                $check(&testdata::own("release").join($release).join($file)).await;
            }
        )+

        #[test]
        fn each_fixture_has_a_test() {
            let mut tested = [$(testdata::own("release").join($release)),+];
            tested.sort();
            assert_eq!(testdata::releases_with($file), tested);
        }
    };
}

pub(crate) use test_each_release;
