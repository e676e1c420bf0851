//! Follows the test that `drive` has started: prints its output, executes its orders, and responds to them.
//!
//! Requests run one at a time, in the order in which they became complete. Both they and the output are taken only
//! between instants, when no node works ahead. So the run is deterministic, and a rerun gets the same orders from the
//! test again. Each order is an ordinary command with the line number of `drive`.

use splitbrain_core::base::{NodeName, SystemError};
use splitbrain_core::finding::{Code, Finding};
use splitbrain_core::trace::ScriptEvent;
use splitbrain_core::wire::drive::{DriveRequest, DriveResponse, DriveStatus, URL_VARIABLE};
use splitbrain_core::wording::CommandFailure;
use splitbrain_logs::expand_tabs;
use splitbrain_orchestrator::{LiveOutput, RunError};
use splitbrain_script::Phase;
use splitbrain_system::{CommandEnd, CommandTicket, EndedCommand, StartedCommands, cached_test_gap, quoted};

use crate::command::Statement;
use crate::commands::programs::{SHORTEN_OUTPUT, report_failure};
use crate::execution::{advance_or_idle, is_fault, only_heals, settle};
use crate::judge::CheckOutcome;
use crate::membership::check_join;
use crate::order_parser::OrderParser;
use crate::printing::print_lines;
use crate::run::options::OnFinding;
use crate::run::{Runner, Sequel};

/// Most orders take no virtual time, so a test that polls with them would never reach its timeout.
const MAX_REQUESTS_IN_AN_INSTANT: u64 = 10_000;

/// Why a test is no longer served.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WaitResult {
    TestEnded,
    /// A failure has been reported, and the test still runs.
    Aborted,
}

/// A test that is running.
struct DrivenTest<'a> {
    drive: &'a Statement,
    started: &'a StartedCommands,
    node: NodeName,
    ticket: CommandTicket,
    output: LiveOutput,
    requests: u64,
    /// The number of packets that its node had sent to servers before.
    earlier_packets: u64,
    /// Whether an order has used, disturbed or checked a server, and not only set one up.
    has_ordered_work: bool,
}

impl Runner {
    /// Lets time pass until a test has ended, and reports its result.
    pub(super) fn follow_test(&mut self, drive: &Statement, started: &StartedCommands) -> Result<(), RunError> {
        self.order_parser().skip_to_next_drive();
        let Some(&(node, ticket)) = started.tickets.first() else {
            return self.experiment.conclude("drive", CheckOutcome::no_evidence("the test could not be started"));
        };
        let output = self.experiment.system().node_commands().live_output(ticket).map_err(unreadable_output)?;
        let incarnation = self.cluster().incarnation(node);
        let earlier_packets = self.cluster().messages_to_servers(node);
        let mut test =
            DrivenTest { drive, started, node, ticket, output, requests: 0, earlier_packets, has_ordered_work: false };
        let end = self.serve(&mut test);
        // The output may explain an error.
        self.print_output(&mut test)?;
        self.print_test_lines(&test.output.partial_line())?;
        if end? == WaitResult::Aborted {
            self.experiment.system_mut().abort_command(ticket)?;
            self.experiment.cluster_mut().close_endpoint(node)?;
            return Ok(());
        }
        let has_node_died = self.cluster().incarnation(node) != incarnation;
        // The test has not waited for these responses, but a failure still counts.
        for request in self.experiment.cluster_mut().close_endpoint(node)? {
            self.handle_request(&mut test, request.body)?;
        }
        self.experiment.system_mut().node_commands_mut().note_awaited(ticket, Some(started.source.clone()));
        let mut ended = self.experiment.system_mut().node_commands_mut().take(ticket).expect("the test has ended");
        if has_node_died && ended.end == CommandEnd::Exited(0) {
            // Requests that were still waiting have been lost with the node.
            ended.end = CommandEnd::NodeDied;
        }
        self.conclude_test(&test, &ended)
    }

    fn order_parser(&mut self) -> &mut OrderParser {
        self.order_parser.as_mut().expect("the script was prepared")
    }

    /// Serves a test until it ends, or until a failure makes the wait pointless.
    fn serve(&mut self, test: &mut DrivenTest<'_>) -> Result<WaitResult, RunError> {
        let mut instant = self.cluster().now();
        let mut earlier_requests = 0;
        loop {
            settle(&mut self.experiment)?;
            self.print_output(test)?;
            let Some(deadline) = self.experiment.system().node_commands().deadline_of(test.ticket) else {
                return Ok(WaitResult::TestEnded);
            };
            if self.on_finding == OnFinding::SkipRest && self.has_findings() {
                return Ok(WaitResult::Aborted);
            }
            if self.cluster().now() > instant {
                instant = self.cluster().now();
                earlier_requests = test.requests;
            }
            if test.requests - earlier_requests > MAX_REQUESTS_IN_AN_INSTANT {
                let why = format!(
                    "more than {MAX_REQUESTS_IN_AN_INSTANT} requests took no virtual time; sleep between polls"
                );
                self.experiment.conclude("drive", CommandFailure::InvalidOrder(why).into())?;
                return Ok(WaitResult::Aborted);
            }
            if let Some(DriveRequest { connection, body }) = self.experiment.cluster_mut().take_drive_request(test.node)
            {
                let response = self.handle_request(test, body)?;
                if self.experiment.system().node_commands().deadline_of(test.ticket).is_some() {
                    self.experiment.cluster_mut().respond_to_test(test.node, connection, response)?;
                }
            } else if self.cluster().is_paused(test.node) && self.experiment.conditions().is_empty() {
                // Only a `when` command could still resume the node.
                self.experiment.conclude("drive", CommandFailure::TestPaused(test.node).into())?;
                return Ok(WaitResult::Aborted);
            } else {
                advance_or_idle(&mut self.experiment, deadline)?;
            }
        }
    }

    fn handle_request(
        &mut self,
        test: &mut DrivenTest<'_>,
        body: Result<String, DriveResponse>,
    ) -> Result<DriveResponse, RunError> {
        test.requests += 1;
        match body.and_then(|body| self.parse_orders(&body)) {
            Ok(orders) => self.run_orders(test, orders),
            Err(response) => {
                let failure = CommandFailure::InvalidOrder(response.lines.join("\n  "));
                self.experiment.conclude("drive", failure.into())?;
                Ok(response)
            }
        }
    }

    fn parse_orders(&self, body: &str) -> Result<Vec<Statement>, DriveResponse> {
        let parser = self.order_parser.as_ref().expect("the script was prepared");
        let orders = parser.parse(body, |order| check_join(&self.experiment, order));
        orders.map_err(|error| DriveResponse::new(DriveStatus::BadRequest, &error))
    }

    /// Executes the commands of a request, up to the first that fails.
    fn run_orders(&mut self, test: &mut DrivenTest<'_>, orders: Vec<Statement>) -> Result<DriveResponse, RunError> {
        // The transcript must not attribute earlier changes to these commands.
        self.experiment.cluster_mut().record(ScriptEvent::Settled)?;
        self.experiment.begin_response();
        let excused_failures = self.experiment.judge().failures_excused_by_crash();
        for mut order in orders {
            let has_failed = self.experiment.has_failed_response();
            let is_over = has_failed || self.experiment.system().node_commands().has_timed_out(test.ticket);
            if is_over && self.experiment.block().is_none() {
                break;
            }
            self.order_parser().note_executed(&order);
            test.has_ordered_work |= order.and_nested().any(is_work);
            order.change_places(&|_| test.drive.place);
            order.origin = Some(format!("request {} of the test", test.requests).into());
            Self::prepare_experiment(&mut self.experiment, std::slice::from_ref(&order));
            self.run_followed_by(&order, Sequel::Unknown)?;
            if self.experiment.judge().failures_excused_by_crash() > excused_failures {
                self.experiment.fail_response("failed: a server has crashed at a disk call");
            }
        }
        self.experiment.set_current(Some(test.started.source.clone()));
        Ok(self.experiment.take_response().expect("set above"))
    }

    fn print_output(&mut self, test: &mut DrivenTest<'_>) -> Result<(), RunError> {
        let lines = test.output.read_lines().map_err(unreadable_output)?;
        self.print_test_lines(&lines)
    }

    fn print_test_lines(&mut self, text: &str) -> Result<(), RunError> {
        if !text.is_empty() {
            print_lines(&mut self.experiment, "", text.lines().map(expand_tabs))?;
            self.out.flush()?;
        }
        if let Some(gap) = cached_test_gap(text) {
            self.experiment.report(gap)?;
        }
        Ok(())
    }

    fn conclude_test(&mut self, test: &DrivenTest<'_>, ended: &EndedCommand) -> Result<(), RunError> {
        let experiment = &mut self.experiment;
        let command = quoted(&test.started.command);
        if test.output.is_truncated() {
            let message = format!(
                "`{command}` printed more than {} MiB, and transcripts and golden files lack the rest; {SHORTEN_OUTPUT}",
                LiveOutput::MAX_BYTES >> 20
            );
            experiment.report(Finding::new(Code::TruncatedOutput, message))?;
        }
        if test.requests == 0 && ended.end == CommandEnd::Exited(0) {
            let why = format!(
                "`{command}` sent no order to ${URL_VARIABLE}; check that its tests were not skipped, or run it with \
                 `exec`"
            );
            return experiment.conclude("drive", CheckOutcome::no_evidence(why));
        }
        // Traffic within a server's own node is not seen.
        let has_sent =
            test.node.is_server() || experiment.cluster().messages_to_servers(test.node) > test.earlier_packets;
        let has_ignored_servers =
            !experiment.system().joined_servers().is_empty() && !has_sent && !test.has_ordered_work;
        if has_ignored_servers && ended.end == CommandEnd::Exited(0) {
            let message = format!("`{command}` never used a server; check that its tests were not skipped");
            experiment.report(Finding::new(Code::ServersUnused, message))?;
        }
        report_failure(experiment, test.node, test.started, ended)
    }
}

/// Returns whether a command uses, disturbs or checks servers.
fn is_work(order: &Statement) -> bool {
    let facts = order.action.facts();
    let is_use = order.command.phase == Phase::Operation || facts.types_line;
    let is_disturbance = is_fault(order) && !only_heals(order) && facts.joins.is_none();
    is_use || is_disturbance || order.command.is_check
}

fn unreadable_output(source: std::io::Error) -> SystemError {
    SystemError { attempt: "read the output of the test".to_owned(), source }
}
