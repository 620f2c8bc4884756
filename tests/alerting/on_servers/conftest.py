from tests.formats.servers.conftest import own_surroundings

__all__ = ["own_surroundings"]
