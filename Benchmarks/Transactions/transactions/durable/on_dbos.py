"""Runs the saga as a workflow of DBOS, with a thread for each client. The address is the URL of its system database."""

import contextlib
import sqlite3
from concurrent.futures import ThreadPoolExecutor

from dbos import DBOS

import transfer


def main() -> None:
    arguments = transfer.parser().parse_args()
    banks = transfer.Banks(arguments)
    if arguments.address.startswith("sqlite:///"):
        with contextlib.closing(sqlite3.connect(arguments.address.removeprefix("sqlite:///"))) as database:
            # Faster than the default journal, and still synced.
            database.execute("PRAGMA journal_mode = WAL")
    DBOS(config={"name": "transfers", "system_database_url": arguments.address, "log_level": "ERROR", "enable_otlp": False})

    @DBOS.step()
    def step(name: str, number: int) -> None:
        banks.run(name, number)

    @DBOS.workflow()
    def saga(number: int) -> None:
        for name in transfer.STEPS:
            step(name, number)

    def client(_: int) -> None:
        for number in measurement.sagas():
            saga(number)

    DBOS.launch()
    try:
        saga(0)
        measurement = transfer.Measurement(arguments)
        with ThreadPoolExecutor(arguments.clients) as threads:
            list(threads.map(client, range(arguments.clients)))
        measurement.report(banks)
    finally:
        DBOS.destroy()


if __name__ == "__main__":
    main()
