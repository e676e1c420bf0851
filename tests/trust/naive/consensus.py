"""A linearizable store: Raft, as in figure 2 of Ongaro and Ousterhout 2014. Reads go through the log.

Without a bug from bugs.py it is correct. It has no pre-vote, no snapshots and no changes of membership.
"""

from __future__ import annotations

from codec import fingerprint
from machine import Machine
from node import UNAVAILABLE, Node, error

TYPE_CHECKING = False
if TYPE_CHECKING:
    from codec import Json

HEARTBEATS_PER_TIMEOUT = 2


class ConsensusServer(Node):
    """An index counts entries, so the entry with index 1 is `log[0]`."""

    def __init__(self, init: Json, records: str, switches: set[str]) -> None:
        super().__init__(init, records, switches)
        self.term = 0
        self.vote: str | None = None
        self.log: list[Json] = []
        self.role = "follower"
        self.leader: str | None = None
        self.committed = 0
        self.machine = Machine(switches)
        self.voters: set[str] = set()
        self.sent: dict[str, int] = {}
        self.matched: dict[str, int] = {}
        self.waiting: dict[str, Json] = {}

    def start(self) -> None:
        for saved in self.read_log():
            if "entry" in saved:
                self.log[saved["index"] - 1 :] = [saved["entry"]]
            else:
                self.term = saved["term"]
                self.vote = saved["vote"]
        if self.has("drops-last-entry"):
            del self.log[-1:]
        if self.has("forgets-vote"):
            self.vote = None
        self.reset_election_timer()

    def values(self) -> dict[str, str]:
        return self.machine.values

    def chain(self) -> list[Json]:
        return self.machine.chain()

    def committed_requests(self) -> list[tuple[str, Json]]:
        return self.machine.applied

    def status(self) -> Json:
        return {"role": self.role, "term": self.term, "length": len(self.machine.applied)}

    def on_message(self, sender: str, body: Json) -> None:
        if body["type"] == "timer":
            self.on_timer()
            return
        if sender == "master":  # A server may ignore control messages.
            return
        if body["term"] > self.term:
            self.step_down(body["term"])
        if body["type"] == "vote":
            self.on_vote(sender, body)
        elif body["type"] in ("append", "heartbeat"):
            self.on_append(sender, body)
        elif body["term"] < self.term:  # This is a response to a request of an earlier term.
            return
        elif body["type"] == "vote_ok":
            self.count_vote(sender)
        elif self.role == "leader":
            self.on_append_response(sender, body)

    def on_timer(self) -> None:
        if self.role == "leader":
            self.replicate()
        else:
            self.start_election()

    # Clients (section 8)

    def on_request(self, client: str, request: Json) -> None:
        if request["type"] == "read" and self.reads_locally():
            self.respond(client, request, self.machine.read(request["key"]))
        elif self.machine.has_applied(client, request):
            self.respond_if_newest(client, request)
        elif self.role == "leader":
            self.propose(client, request)
        elif self.leader is not None:
            # During an election the server stays silent, or the client would hurry from one server to the next.
            self.respond(client, request, error(UNAVAILABLE))

    def refuses(self, request: Json) -> bool:
        return self.role != "leader" and not (request["type"] == "read" and self.reads_locally())

    def reads_locally(self) -> bool:
        if self.has("leader-reads"):
            return self.role == "leader"
        return self.has("follower-reads")

    def propose(self, client: str, request: Json) -> None:
        if request["type"] == "write" and self.has("acknowledges-early"):
            self.respond(client, request, {"type": "write_ok"})
        else:
            self.waiting[client] = request
        entry = {"term": self.term, "client": client, "request": request}
        if entry in self.log[self.committed :] and not self.has("applies-retries-twice"):
            return
        self.append_as_leader(entry)

    def respond_if_newest(self, client: str, request: Json) -> None:
        response = self.machine.response_to(client, request)
        if response is not None:
            self.respond(client, request, response)

    def commit(self, index: int) -> None:
        for entry in self.log[self.committed : index]:
            self.committed += 1
            if "request" not in entry:
                continue
            client = entry["client"]
            self.machine.apply(client, entry["request"], self.role == "leader")
            if self.waiting.get(client) == entry["request"]:
                self.respond_if_newest(client, self.waiting.pop(client))

    # Elections (sections 5.2 and 5.4.1)

    def reset_election_timer(self) -> None:
        random_number = fingerprint(f"{self.seed} {self.name} {self.incarnation} {self.term}")
        self.set_timer("tick", self.timeout_us + random_number % self.timeout_us)

    def save_vote(self, term: int, vote: str | None) -> None:
        self.term = term
        self.vote = vote
        self.persist({"term": term, "vote": vote})

    def step_down(self, term: int) -> None:
        self.save_vote(term, None)
        if self.role == "leader":
            self.reset_election_timer()
        self.role = "follower"
        self.leader = None

    def start_election(self) -> None:
        self.save_vote(self.term + 1, self.name)
        self.role = "candidate"
        self.leader = None
        self.voters = set()
        self.reset_election_timer()
        for peer in self.peers():
            self.send(peer, {"type": "vote", "term": self.term, "last": self.last_entry()})
        self.count_vote(self.name)

    def last_entry(self) -> list[int]:
        return [self.term_at(len(self.log)), len(self.log)]

    def on_vote(self, candidate: str, body: Json) -> None:
        is_free = self.vote in (None, candidate) or self.has("votes-twice")
        is_up_to_date = body["last"] >= self.last_entry() or self.has("votes-for-any-log")
        if body["term"] == self.term and is_free and is_up_to_date:
            self.save_vote(self.term, candidate)
            self.reset_election_timer()
            self.send(candidate, {"type": "vote_ok", "term": self.term})

    def count_vote(self, voter: str) -> None:
        self.voters.add(voter)
        if self.role == "candidate" and len(self.voters) >= self.quorum("elected-by-minority"):
            self.become_leader()

    def quorum(self, bug: str) -> int:
        half = len(self.servers) // 2
        return max(half, 1) if self.has(bug) else half + 1

    def become_leader(self) -> None:
        self.record({"kind": "leader", "term": self.term})
        self.role = "leader"
        self.leader = self.name
        self.sent = dict.fromkeys(self.peers(), len(self.log))
        self.matched = dict.fromkeys(self.peers(), 0)
        # Only an entry of its own term lets a leader commit the earlier ones (section 5.4.2).
        self.append_as_leader({"term": self.term})

    # Replication (section 5.3)

    def term_at(self, index: int) -> int:
        return int(self.log[index - 1]["term"]) if index > 0 else 0

    def save_entry(self, index: int, entry: Json) -> None:
        """Replaces the log from this index on."""
        self.log[index - 1 :] = [entry]
        if self.role == "leader" or not self.has("followers-keep-no-log"):
            self.persist({"index": index, "entry": entry})

    def append_as_leader(self, entry: Json) -> None:
        self.save_entry(len(self.log) + 1, entry)
        self.advance_commit()
        self.replicate()

    def replicate(self) -> None:
        for peer in self.peers():
            self.send_entries(peer)
        self.set_timer("tick", self.timeout_us // HEARTBEATS_PER_TIMEOUT)

    def send_entries(self, peer: str) -> None:
        previous = self.sent[peer]
        entries = self.log[previous:]
        self.sent[peer] = len(self.log)
        body = {
            "type": "append" if entries else "heartbeat",
            "term": self.term,
            "previous": previous,
            "previous_term": self.term_at(previous),
            "entries": entries,
            "committed": self.committed,
        }
        self.send(peer, body)

    def on_append(self, leader: str, body: Json) -> None:
        if body["term"] < self.term:
            self.send(leader, {"type": "append_refused", "term": self.term, "index": self.committed})
            return
        self.role = "follower"
        self.leader = leader
        self.reset_election_timer()
        if not self.log_matches(body["previous"], body["previous_term"]):
            retry_after = min(self.committed, body["previous"] - 1)
            self.send(leader, {"type": "append_refused", "term": self.term, "index": retry_after})
            return
        for index, entry in enumerate(body["entries"], body["previous"] + 1):
            if index > len(self.log) or self.must_replace(index, entry):
                self.save_entry(index, entry)
        matched = body["previous"] + len(body["entries"])
        self.commit(min(body["committed"], matched))
        self.send(leader, {"type": body["type"] + "_ok", "term": self.term, "index": matched})

    def log_matches(self, index: int, term: int) -> bool:
        if self.has("no-log-matching"):
            return True
        return index <= len(self.log) and self.term_at(index) == term

    def must_replace(self, index: int, entry: Json) -> bool:
        return self.term_at(index) != entry["term"] and not self.has("no-truncation")

    def on_append_response(self, peer: str, body: Json) -> None:
        index = min(body["index"], len(self.log))
        if body["type"] != "append_refused":
            self.matched[peer] = max(self.matched[peer], index)
            self.advance_commit()
        elif not self.has("no-catch-up"):
            # The entries go out with the next heartbeat, so that refusals cannot multiply.
            self.sent[peer] = index

    def advance_commit(self) -> None:
        lengths = sorted([len(self.log), *self.matched.values()], reverse=True)
        index = lengths[self.quorum("commits-on-minority") - 1]
        if self.term_at(index) == self.term:
            self.commit(index)
