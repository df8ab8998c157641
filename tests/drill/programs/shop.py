"""Clerks place orders, which read shared settings and add to one counter in another range."""

import threading

import multiraft
from reporting import announce_ready, call, report, stopping

PRICE, REVENUE, ORDERS = "shop/settings/price", "shop/totals/revenue", "shop/orders/"
CLERKS = ("ada", "bob", "cy", "dee")
PAUSE_S, AUDIT_PAUSE_S, PRICE_PAUSE_S = 0.5, 1, 5


def number_in(item: multiraft.Item | None) -> int:
    return int(item.value) if item else 0


def sales_of(clerk: str) -> str:
    return f"shop/clerks/{clerk}"


def place_orders(db: multiraft.Client, clerk: str) -> None:
    def place(txn: multiraft.Transaction) -> int:
        price = number_in(txn.get(PRICE))
        txn.put(order, str(price))
        txn.add(sales_of(clerk), price)
        txn.add(REVENUE, price)
        return price

    count = 0
    while not stopping.wait(PAUSE_S):
        count += 1
        order, price = f"{ORDERS}{clerk}/{count}", None
        with call("order") as result:
            price = db.transact(place)
        report(fact="ordered", order=order, price=price, outcome=result.outcome)


def audit(db: multiraft.Client) -> None:
    """It reads one key after the other, so it has to finish although orders keep changing them."""
    keys = [REVENUE, *map(sales_of, CLERKS)]
    while not stopping.wait(AUDIT_PAUSE_S):
        with call("audit"):
            revenue, *sales = db.transact(lambda txn: [number_in(txn.get(key)) for key in keys])
            report(fact="audit", revenue=revenue, sales=sales)


def raise_prices(db: multiraft.Client) -> None:
    """This writer has to get its turn among the readers of the settings."""
    while not stopping.wait(PRICE_PAUSE_S):
        with call("raise the price"):
            db.add(PRICE)


def main() -> None:
    with multiraft.Client() as db:
        db.put(PRICE, "1")
        announce_ready()
        threads = [threading.Thread(target=place_orders, args=(db, clerk)) for clerk in CLERKS]
        threads += [threading.Thread(target=work, args=[db]) for work in (audit, raise_prices)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        report(fact="closed", items={item.key.decode(): item.text for item in db.scan("shop/")})


if __name__ == "__main__":
    main()
