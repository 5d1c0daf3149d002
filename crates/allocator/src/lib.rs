//! The allocator of the program and of RocksDB: jemalloc, whose heap stays compact under series churn.
//!
//! Its settings are part of the code, so that every way to build has them. The variable `MALLOC_CONF` overrides them.

#[global_allocator]
static ALLOCATOR: tikv_jemallocator::Jemalloc = tikv_jemallocator::Jemalloc;

/// Unused memory returns to the system after half a second. This frees the memory of large queries, while scrapes reuse theirs.
///
/// A query passes through several threads. With one arena for two cores and small caches in threads, each reuses the pages that another has
/// freed, where it would otherwise ask the kernel for new ones.
const SETTINGS: &[u8] = if cfg!(target_os = "linux") {
    b"background_thread:true,dirty_decay_ms:500,muzzy_decay_ms:0,narenas_ratio:0.5,tcache_max:4096,tcache_nslots_small_max:64\0"
} else {
    b"dirty_decay_ms:500,muzzy_decay_ms:0,narenas_ratio:0.5,tcache_max:4096,tcache_nslots_small_max:64\0"
};

/// The `const char *` that jemalloc reads before its first allocation.
#[expect(
    unsafe_code,
    reason = "jemalloc defines this symbol as weak, for programs to replace"
)]
#[cfg_attr(target_os = "linux", unsafe(export_name = "malloc_conf"))]
#[cfg_attr(not(target_os = "linux"), unsafe(export_name = "_rjem_malloc_conf"))]
#[used]
static MALLOC_CONF: &u8 = &SETTINGS[0];

/// Disables transparent huge pages for this process, where the kernel has this setting.
///
/// A few small long-lived allocations keep a whole huge page resident: at 500,000 series this costs a quarter of all memory.
pub fn disable_huge_pages() {
    #[cfg(target_os = "linux")]
    let _ = rustix::thread::disable_transparent_huge_pages(true);
}
