//! A test harness for clusters of real processes. It starts them, injects faults, sends load and checks the invariants
//! afterwards. It accesses a node only through its command line, HTTP and sockets.
//! Invariant: the harness terminates every process that it starts.

pub mod cluster;
pub mod faults;
pub mod workload;

pub mod oracle;
pub mod person;
pub mod plain_text;
pub mod receiver;
pub mod smtp;

pub mod restored;

pub mod replicas;

pub mod history;
pub mod recorded_workload;

pub mod checkers;

pub mod lab;

pub mod report;

pub mod chaos;

pub mod guide_examples;
pub mod http;
pub mod rng;
pub mod socket;
pub mod wait;
