//! Tests of the hub: with scripts, against a model, and measurements of its speed.

mod model;
mod random;
mod script;
mod speed;
mod steps;
mod store;
