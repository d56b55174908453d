//! Injects faults from outside a process, into the networks, disks and clocks of nodes.
//! Invariant: a fault only affects resources that are tagged with its lab's name. The machine's own network, mounts and
//! clock are never changed.

pub mod owner;

pub mod net;

pub mod cuts;

pub mod shapes;

pub mod delay;

pub mod disk;

mod lazy;

pub mod corrupt;

pub mod memory_limit;

pub mod preload;

pub mod clock;

pub mod ticker;

mod tool;

pub use tool::skipped;
