//! Tests that the checks find violations, and nothing else.
//! They use short histories written by hand, runs of a reference system that must pass, and mutations of these runs that must fail.

mod book;

mod stored;

mod seen;

mod held;

mod second_opinion;

mod desk;

mod deeds;

mod world;

mod valid;

mod mutants;

mod mutants_of_deeds;

mod erased;

mod bots;
