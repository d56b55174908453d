//! Replaces the operating system's clock and random numbers with simulated time and seeded numbers.
//! Invariant: outside a simulation, calls go to the kernel.

#![allow(unsafe_code)] // This is the only code between the program and the C library.

use in_process::sim::machine::{monotonic, next_random, wall};
use libc::{c_int, c_long, c_uint, c_void, clockid_t, size_t, ssize_t, timespec};

/// Overrides the C library's function. `std::time` calls it, and so does everything else in the program.
#[unsafe(no_mangle)]
extern "C" fn clock_gettime(clock: clockid_t, time: *mut timespec) -> c_int {
    let simulated = match clock {
        libc::CLOCK_MONOTONIC | libc::CLOCK_MONOTONIC_RAW | libc::CLOCK_MONOTONIC_COARSE | libc::CLOCK_BOOTTIME => {
            monotonic()
        }
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE => wall(),
        _ => None,
    };
    match simulated {
        Some(now) => {
            // Safety: the caller passes a valid pointer for the result, as the C library requires.
            unsafe {
                (*time).tv_sec = now.as_secs() as i64;
                (*time).tv_nsec = c_long::from(now.subsec_nanos());
            }
            0
        }
        // Safety: passes the caller's own arguments on to the kernel.
        None => unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) as c_int },
    }
}

/// Overrides the C library's function, which supplies hash map keys, ids, tokens, and the seeds of other generators.
#[unsafe(no_mangle)]
extern "C" fn getrandom(buffer: *mut c_void, length: size_t, flags: c_uint) -> ssize_t {
    if !buffer.is_null()
        && let Some(()) = next_random(
            |byte, at| {
                // Safety: `at` is below the buffer length that the caller passed.
                unsafe { *buffer.cast::<u8>().add(at) = byte }
            },
            length,
        )
    {
        return length as ssize_t;
    }
    // Safety: passes the caller's own arguments on to the kernel.
    unsafe { libc::syscall(libc::SYS_getrandom, buffer, length, flags) as ssize_t }
}
