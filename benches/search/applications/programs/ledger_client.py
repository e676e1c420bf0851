"""The ledger's health check, load and final check. Usage: ledger_client.py health|load|check"""

from client import CUSTOMERS, VISITS, acknowledged, main, send
from web_client import request

HOSTS = ["api1", "api2"]
# The customers' accounts come first, then a payee's for each visit, and then this one.
FEES = CUSTOMERS + CUSTOMERS * VISITS


def health(key: str) -> None:
    for customer, host in enumerate(HOSTS):
        transfer = f"{key}-{customer}"
        request(host, "/transfers", {"key": transfer, "source": customer, "target": FEES, "amount": 1})
    assert transfer in request(HOSTS[0], f"/statements/{FEES}"), "a new transfer is not on the statement"


def visit(key: str, customer: int, number: int) -> None:
    hosts = HOSTS[customer:] + HOSTS[:customer]
    payee = CUSTOMERS + customer * VISITS + number
    send(hosts, f"/balances/{payee}")
    send(hosts, "/transfers", {"key": key, "source": customer, "target": payee, "amount": 10 + number})


def audit() -> None:
    transfers = request(HOSTS[0], "/transfers")
    keys = [key for key, *_ in transfers]
    for key in acknowledged() + keys:
        assert keys.count(key) == 1, f"transfer {key} was booked {keys.count(key)} times"
    for account in range(FEES + 1):
        entries = {
            key: amount if account == target else -amount
            for key, source, target, amount in transfers
            if account in (source, target)
        }
        statement = request(HOSTS[0], f"/statements/{account}")
        assert statement == list(entries), f"the statement of account {account} differs from its transfers"
        balance = request(HOSTS[0], f"/balances/{account}")
        expected = sum(entries.values())
        assert balance == expected, f"account {account} has the balance {balance} instead of {expected}"


main(health, visit, audit)
