"""Hashes of large arrays."""

from collections.abc import Mapping
from hashlib import sha256
from typing import Any

from ._content import is_sparse
from ._conversion import has_repeated_keys
from ._interruptions import ignoring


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


def as_numpy(value: Any) -> Any:
    """Returns `None` for a value that is no array."""
    # Files have a `detach` too, which makes them unusable.
    is_tensor = hasattr(value, "detach") and hasattr(value, "cpu")
    array = value.detach().cpu() if is_tensor else value
    return array.__array__() if hasattr(array, "__array__") else None


def is_numeric(array: Any) -> bool:
    return array.dtype.kind in "biuf"


def mask_signature(value: Any) -> dict[str, str]:
    """Describes the mask of a NumPy masked array, if it hides anything."""
    if not hasattr(value, "compressed") or not value.mask.any():
        return {}
    return {"mask_sha256": sha256(value.mask.tobytes()).hexdigest()}


def signature(array: Any) -> dict[str, Any]:
    content = array.data if array.flags.c_contiguous else array.tobytes()
    return {"shape": list(array.shape), "dtype": str(array.dtype), "sha256": sha256(content).hexdigest()}
