from tests.virtual_runtime.patience import patience

__all__ = ["patience"]
