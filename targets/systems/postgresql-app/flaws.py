"""The planted bugs, of which `-o flaw=NAME` switches one on."""
import os
import socket

FLAW = os.environ.get("FLAW", "none")

# A request that is sent again is executed again.
RETRY = FLAW == "retry"
# Rows are read and written back without a lock: all of them, or only claims.
LOCK = "" if FLAW == "no-lock" else " for update"
LOCK_OF_CLAIMS = "" if FLAW == "vote-no-lock" else LOCK
# Request ids are only known to the server that has seen them, or only until it restarts.
SCOPE_OF_IDS = {"keys-per-server": socket.gethostname(), "keys-in-memory": os.urandom(8).hex()}.get(FLAW, "")
# Commits are acknowledged before they are on the disk.
SYNCHRONOUS_COMMIT = "off" if FLAW == "async-commit" else "on"
# Claims are returned with the wrong fields, and documents are stored without their text.
WRONG_CLAIM = FLAW == "wrong-claim"
WRONG_TEXT = FLAW == "wrong-text"
