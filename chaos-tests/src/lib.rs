//! Tests of clusters of real processes: starts them, causes faults, sends load, and checks what must hold afterwards.
//! It uses a node only through its command line, HTTP and sockets.
//! Invariant: every process that is started here is also ended here.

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
pub mod talk;

pub mod checkers;

pub mod lab;

pub mod report;

pub mod chaos;

pub mod dice;
pub mod guide_examples;
pub mod http;
pub mod socket;
pub mod wait;
