"""Tests that order their own server and faults. Run them with `master pytest.txt`."""
# mypy: disable-error-code="import-not-found, untyped-decorator"

import os
from collections.abc import Iterator
from urllib.error import HTTPError
from urllib.request import urlopen

import pytest
from wallet import Wallet


def order(*lines: str) -> str:
    """Runs script lines, and returns their output."""
    try:
        with urlopen(os.environ["SPLITBRAIN_URL"], "\n".join(lines).encode()) as response:
            return str(response.read(), "utf-8")
    except HTTPError as error:
        raise AssertionError(error.read().decode()) from None


@pytest.fixture(scope="session")
def server() -> str:
    order("cluster service=db servers=1")
    return "db"


@pytest.fixture
def wallet(server: str) -> Iterator[Wallet]:
    yield Wallet(server)
    order("network reset", f"crash {server}", f"disk {server} wipe", f"restart {server}")


def test_a_deposit_survives_power_loss(wallet: Wallet) -> None:
    wallet.deposit(10)
    order("crash db", "restart db")
    assert Wallet("db").balance() == 10


def test_a_deposit_counts_once_if_its_response_is_lost(wallet: Wallet) -> None:
    assert wallet.balance() == 0  # This connects, so the next packet from db is the response.
    order("when db sends tcp to c1: reset db c1")
    wallet.deposit(10)
    assert wallet.balance() == 10


def test_the_wallet_recovers_from_a_partition(wallet: Wallet) -> None:
    order("cut c1 db")
    with pytest.raises(ConnectionError):
        wallet.deposit(10)
    order("heal")
    wallet.deposit(5)
    assert wallet.balance() == 5
