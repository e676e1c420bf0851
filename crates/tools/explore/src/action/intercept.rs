//! A fault at one call between programs.

use std::fmt::{self, Display, Formatter};
use std::sync::Arc;

use splitbrain_commands::InterceptFault;
use splitbrain_proxy::ReplyKind;

/// The requests with one name from one service to another. Both are written as a script has them.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallKey {
    pub caller: String,
    pub callee: String,
    pub name: Arc<str>,
}

/// `intercept web api "POST /orders" lose-reply nth=2`
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InterceptAction {
    pub call: CallKey,
    pub fault: &'static InterceptFault,
    pub nth: u64,
    pub reply: Option<ReplyKind>,
}

impl Display for CallKey {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        write!(f, "{} -> {}: {}", self.caller, self.callee, self.name)
    }
}

impl Display for InterceptAction {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let CallKey { caller, callee, name } = &self.call;
        write!(f, "intercept {caller} {callee} \"{name}\" {}", self.fault.word)?;
        if self.nth > 1 {
            write!(f, " nth={}", self.nth)?;
        }
        if let Some(reply) = self.reply {
            write!(f, " reply={}", reply.word())?;
        }
        Ok(())
    }
}
