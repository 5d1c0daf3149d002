//! Links `frozen_clock.c` into the program, where it takes the place of the C library's clock.

fn main() {
    println!("cargo::rerun-if-changed=frozen_clock.c");
    let objects = cc::Build::new()
        .file("frozen_clock.c")
        .compile_intermediates();
    for object in objects {
        println!("cargo::rustc-link-arg-bins={}", object.display());
    }
}
