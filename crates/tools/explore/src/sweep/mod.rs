//! Sweeps the calls between programs: tries each fault at each kind of request that a run without faults has made.
//!
//! A sweep has many schedules, and each starts a whole application. So it begins with a few *screening* schedules, which
//! inject one kind of fault at many calls. They find most bugs, and show which calls appear only during a recovery. But
//! one of their faults may hide another, so a call has survived a fault only once that had a schedule of its own.
//!
//! If the load uses the number of its round, a schedule starts the application once, and then repeats the fault period
//! and the checks with other faults. What would be a schedule of its own is then a *round*.
//!
//! Deliberately missing: each occurrence of a call with a telling name, and all pairs of faults. The random search
//! samples those.

pub mod catalog;
pub mod overview;
pub mod rounds;
pub mod run;
pub mod schedules;
