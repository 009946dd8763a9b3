"""An ordinary integration test, which knows nothing of faults."""
import unittest
import uuid
from urllib.request import urlopen


class Wallet(unittest.TestCase):
    def test_deposits_add_up(self):
        account = f"http://localhost:8000/{uuid.uuid4()}"
        urlopen(account, b"10").close()
        urlopen(account, b"5").close()
        with urlopen(account) as balance:
            self.assertEqual(int(balance.read()), 15)


if __name__ == "__main__":
    unittest.main()
