//! Collects the statements and comments of a script in little memory, and notices when the memory runs out.

use std::collections::{BTreeMap, TryReserveError};

use crate::reference::SourceSpan;
use crate::remarks::{LineRemarks, Remark};
use crate::table::Statement;

/// The most different lines whose statements later lines can share.
const MAX_SHARED_LINES: usize = 1 << 16;
/// The bytes of a script between two checks of the memory.
const CHECK_INTERVAL_BYTES: usize = 1 << 18;
/// The memory that must be free at a check: more than the statements up to the next one take.
const HEADROOM_BYTES: usize = 128 * CHECK_INTERVAL_BYTES;

/// The results for the lines of a script so far.
pub(super) struct ParsedLines<'s, A> {
    pub statements: Vec<Statement<A>>,
    pub remarks: LineRemarks,
    /// The index of the first statement with each text, since the last line that defined a name.
    first: BTreeMap<&'s str, usize>,
    unchecked_bytes: usize,
}

impl<A> Default for ParsedLines<'_, A> {
    fn default() -> Self {
        Self { statements: Vec::new(), remarks: Vec::new(), first: BTreeMap::new(), unchecked_bytes: 0 }
    }
}

impl<'s, A> ParsedLines<'s, A> {
    /// Reserves all memory at once, because a vector that doubles needs three times its size while it moves.
    pub fn reserve(&mut self, statements: usize, remarks: usize) -> Result<(), TryReserveError> {
        self.statements.try_reserve_exact(statements)?;
        self.remarks.try_reserve_exact(remarks)
    }

    /// Checks that there is memory to parse this line. An allocation that fails would abort the process.
    pub fn check_memory(&mut self, line: &str) -> Result<(), TryReserveError> {
        self.unchecked_bytes += line.len() + 1;
        if self.unchecked_bytes < CHECK_INTERVAL_BYTES {
            return Ok(());
        }
        self.unchecked_bytes = 0;
        // Without `black_box` the compiler may leave out an allocation that nobody uses.
        std::hint::black_box(&mut Vec::<u8>::new()).try_reserve_exact(HEADROOM_BYTES)
    }

    /// Adds the statement of a line. If an earlier line has the same text, both share their memory.
    pub fn add_statement(&mut self, text: &'s str, mut statement: Statement<A>) {
        if self.first.len() == MAX_SHARED_LINES {
            self.forget_lines();
        }
        let first = *self.first.entry(text).or_insert(self.statements.len());
        if let Some(earlier) = self.statements.get(first) {
            let line = statement.place.line;
            statement = earlier.clone();
            statement.change_places(&|place| SourceSpan { line, ..place });
        }
        self.statements.push(statement);
    }

    /// Keeps later lines from sharing the statements of earlier ones.
    pub fn forget_lines(&mut self) {
        self.first.clear();
    }

    pub fn add_remark(&mut self, line: usize, remark: Remark) -> Result<(), TryReserveError> {
        self.remarks.try_reserve(1)?;
        self.remarks.push((line, remark));
        Ok(())
    }
}
