"""The same calls for multiraft and for PostgreSQL. Each takes a list of keys that hold numbers."""

import multiraft
import psycopg
from multiraft import Op

SELECT = "SELECT key, balance FROM accounts WHERE key = ANY (%s)"
SET = "UPDATE accounts SET balance = %s WHERE key = %s"
ADD = "UPDATE accounts SET balance = balance + 1 WHERE key = ANY (%s)"
AMOUNTS = (-1, 1)


class Library:
    """Any number of threads may share it."""

    def __init__(self, db: multiraft.Client) -> None:
        self.db = db

    def get(self, keys: list[str]) -> None:
        assert self.db.get(keys[0])

    def put(self, keys: list[str]) -> None:
        self.db.put(keys[0], "0")

    def get_many(self, keys: list[str]) -> None:
        assert all(self.db.get_many(keys))

    def add_to_both(self, keys: list[str]) -> None:
        self.db.batch([Op.add(key, 1) for key in keys])

    def put_and_add(self, keys: list[str]) -> None:
        # Like the statement in SQL, this add returns no sum, whereas that of a batch would.
        def order(txn: multiraft.Transaction) -> None:
            txn.put(keys[0], "0")
            txn.add(keys[1], 1)

        self.db.transact(order)

    def transfer(self, keys: list[str]) -> None:
        def move(txn: multiraft.Transaction) -> None:
            for key, item, amount in zip(keys, txn.get_many(keys), AMOUNTS):
                assert item
                txn.put(key, str(int(item.value) + amount))

        self.db.transact(move)


class Sql:
    """One connection with prepared statements, for one thread."""

    def __init__(self, connection_string: str) -> None:
        self.sql = psycopg.connect(connection_string, autocommit=True, prepare_threshold=0)

    def __enter__(self) -> "Sql":
        return self

    def __exit__(self, *_: object) -> None:
        self.sql.close()

    def get(self, keys: list[str]) -> None:
        self.get_many(keys)

    def put(self, keys: list[str]) -> None:
        self.sql.execute(SET, (0, keys[0]))

    def get_many(self, keys: list[str]) -> None:
        assert len(self.sql.execute(SELECT, (keys,)).fetchall()) == len(keys)

    def add_to_both(self, keys: list[str]) -> None:
        self.sql.execute(ADD, (keys,))

    def put_and_add(self, keys: list[str]) -> None:
        with self.sql.pipeline():  # Its statements form one transaction.
            self.sql.execute(SET, (0, keys[0]))
            self.sql.execute(ADD, (keys[1:],))

    def transfer(self, keys: list[str]) -> None:
        with self.sql.pipeline():
            self.sql.execute("BEGIN")
            rows = self.sql.execute(f"{SELECT} ORDER BY key FOR UPDATE", (keys,))
        balances = dict(rows.fetchall())
        with self.sql.pipeline():
            for key, amount in zip(keys, AMOUNTS):
                self.sql.execute(SET, (balances[key] + amount, key))
            self.sql.execute("COMMIT")
