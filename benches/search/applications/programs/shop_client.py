"""The shop's health check, load and final check. Usage: shop_client.py health|load|check"""

from client import acknowledged, main, send
from web_client import request

AMOUNTS = [10, 20, 500, 30]  # The provider declines the third.


def health(key: str) -> None:
    request("api", "/orders", {"key": key, "amount": 1})
    assert request("api", "/orders").get(key) == "paid", "a new order is not paid"


def visit(key: str, _customer: int, number: int) -> None:
    send(["api"], "/orders", {"key": key, "amount": AMOUNTS[number]})


def audit() -> None:
    orders = request("api", "/orders")
    charges = request("payments", "/charges")
    for key in [*acknowledged(), *charges]:
        assert key in orders, f"order {key} is missing"
    for key, state in orders.items():
        assert state != "new", f"order {key} was never processed"
        count = charges.get(key, 0)
        assert count == int(state == "paid"), f"order {key} is {state}, and has {count} charges"
    sold = request("api", "/sold")
    assert sold == len(charges), f"{sold} items left the stock for {len(charges)} paid orders"


main(health, visit, audit)
