//! What the master and a supervisor exchange about the HTTP requests of a test that `drive` runs.

use serde::{Deserialize, Serialize};

/// The variable in which the test finds the URL of its endpoint.
pub const URL_VARIABLE: &str = "SPLITBRAIN_URL";

/// A request that the endpoint has received. The master gets invalid ones too, because they fail the run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriveRequest {
    /// The number of the connection that waits for the response.
    pub connection: u64,
    /// The script lines, or the response that says why the request is invalid.
    pub body: Result<String, DriveResponse>,
}

/// An HTTP response.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DriveResponse {
    /// How the request has ended.
    pub status: DriveStatus,
    /// The lines of the body, without their newlines.
    pub lines: Vec<String>,
}

impl DriveResponse {
    /// Returns a response with this text.
    #[must_use]
    pub fn new(status: DriveStatus, text: &str) -> Self {
        Self { status, lines: text.lines().map(str::to_owned).collect() }
    }
}

/// The HTTP status of a response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DriveStatus {
    /// All lines have run.
    Ok,
    /// The request or one of its lines is invalid, and nothing has run.
    BadRequest,
    /// The path is not that of the URL.
    NotFound,
    /// The method is not `POST`.
    MethodNotAllowed,
    /// A line has failed, or is undecided.
    Conflict,
    /// The request exceeds the size limit.
    ContentTooLarge,
}
