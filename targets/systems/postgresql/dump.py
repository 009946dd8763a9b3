"""The answer to `dump` for PostgreSQL: one server's own tables, and the transactions that they show."""
from contextlib import closing
from typing import Any

import psycopg2  # type: ignore[import-untyped, unused-ignore]

POSITION = """
SELECT txid_snapshot_xmin(txid_current_snapshot()), txid_snapshot_xmax(txid_current_snapshot()),
    CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_lsn() END::text
"""


def dump(ip: str, tables: dict[str, str]) -> dict[str, Any]:
    """`tables`: for each, an expression that names its rows."""
    try:
        with closing(psycopg2.connect(host=ip, user="postgres")) as connection:
            connection.set_session(isolation_level="repeatable read", readonly=True)
            sql = connection.cursor()
            sql.execute(POSITION)
            oldest, following, lsn = sql.fetchone()
            entries: dict[str, str] = {}
            for table, name in tables.items():
                # A long row is given by its beginning and its checksum.
                row = "CASE WHEN length(t::text) > 60 THEN left(t::text, 24) || ' ' || md5(t::text) ELSE t::text END"
                sql.execute(f"SELECT '{table}/' || {name}, string_agg({row}, ' ' ORDER BY t::text) FROM {table} t GROUP BY 1")
                entries.update(sql.fetchall())
    except (psycopg2.Error, TimeoutError) as error:
        is_down = "Connection refused" in str(error)
        return {"type": "ok", "value": None} if is_down else {"type": "fail", "error": str(error).strip()}
    # While a transaction is open, its commit may be in the log, and not visible yet.
    position = f"{lsn}, transaction {following}" if oldest == following else None
    return {"type": "ok", "value": {"position": position, "entries": entries}, "node": ip}
