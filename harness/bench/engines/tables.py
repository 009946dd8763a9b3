"""The steps of `store` for DuckDB and Delta Lake, with their defaults."""

import sys
from importlib import import_module

# Spans several sectors, so that its write can be torn.
PADDING = "x" * 3000


class DuckDb:
    def __init__(self) -> None:
        self.execute = import_module("duckdb").connect("store.db").execute

    def add(self, number: int) -> None:
        self.execute("create table if not exists numbers (number int primary key, padding text)")
        self.execute(f"insert or replace into numbers values ({number}, '{PADDING}')")

    def maintain(self) -> None:
        self.execute("checkpoint")

    def numbers(self) -> list[int]:
        return [row[0] for row in self.execute(f"select number from numbers where padding = '{PADDING}'").fetchall()]


class Delta:
    def __init__(self) -> None:
        self.delta = import_module("deltalake")

    def add(self, number: int) -> None:
        rows = self.delta.QueryBuilder().execute(f"select {number} as number").read_all()
        self.delta.write_deltalake("table", rows, mode="append")

    def maintain(self) -> None:
        self.delta.DeltaTable("table").optimize.compact()
        self.delta.DeltaTable("table").create_checkpoint()

    def numbers(self) -> list[int]:
        query = self.delta.QueryBuilder().register("numbers", self.delta.DeltaTable("table"))
        return list(query.execute("select number from numbers").read_all()["number"].to_pylist())


def main(engine: str, step: str) -> None:
    store = DuckDb() if engine == "duckdb" else Delta()
    if step == "setup":
        store.add(0)
    elif step == "load":
        for number in range(1, 5):
            store.add(number)
            print(number, flush=True)
            if number == 2:
                store.maintain()
    else:
        store.add(9)
        print(*store.numbers(), sep="\n")


main(*sys.argv[1:])
