//! Tests that the checkers find violations and report no false positives.
//! The inputs are short explicit histories, runs of a reference system that must pass, and mutations of those runs that
//! must fail.

mod builder;

mod stored;

mod visibility;

mod ownership;

mod cross_check;

mod desk;

mod acts;

mod world;

mod valid;

mod mutants;

mod act_mutants;

mod erased;

mod bots;
