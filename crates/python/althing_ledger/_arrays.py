"""Hashes of arrays of any size."""

from collections.abc import Mapping
from typing import Any

from ._content import is_sparse
from ._conversion import has_repeated_keys
from ._interruptions import ignoring
from ._large import as_numpy, is_numeric, mask_signature, signature


def hash_arrays(value: Any) -> Any:
    """Replaces each numeric array in a value by its `shape`, its `dtype` and the `sha256` of its bytes in C order.

    It looks into lists, tuples and mappings. Data frames stay as they are, because their labels matter.
    """
    with ignoring(Exception):  # Foreign conversions may raise anything. The value is then hashed as without `input_as`.
        return _replace_arrays(value)
    return value


def _replace_arrays(value: Any) -> Any:
    if isinstance(value, Mapping):
        if is_sparse(value) or has_repeated_keys(value):  # A dict would lose the shape, or some of the values.
            return value
        return {key: _replace_arrays(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_replace_arrays(item) for item in value]

    if hasattr(type(value), "columns") or hasattr(type(value), "iloc"):
        return value
    array = None
    with ignoring(Exception):  # NumPy can't represent every tensor, and that must not affect the arrays next to it.
        array = as_numpy(value)
    if array is None or array.ndim == 0 or not is_numeric(array):
        return value
    return signature(array) | mask_signature(value)
