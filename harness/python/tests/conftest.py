import pytest
from support import SHOP

import ordeal


@pytest.fixture(scope="module")
def shop(tmp_path_factory):
    """One cluster for the tests of a module that leave it as it was."""
    with ordeal.Cluster.start(SHOP, "--out", tmp_path_factory.mktemp("shop") / "run") as cluster:
        yield cluster
