"""Short records of large arrays."""

from collections.abc import Mapping
from hashlib import sha256
from typing import Any


def hash_arrays(value: Any) -> Any:
    """Replaces each numeric array in a value by its `shape`, its `dtype` and the `sha256` of its bytes in C order.

    It looks into lists, tuples and mappings. Data frames stay as they are, because their labels matter.
    """
    if isinstance(value, Mapping):
        return {key: hash_arrays(item) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [hash_arrays(item) for item in value]
    array = None if hasattr(type(value), "columns") or hasattr(type(value), "iloc") else _numeric(value)
    return value if array is None or array.ndim == 0 else _signature(array) | _mask(value)


def summarize_array(values: Any, threshold: float = 0.5) -> Any:
    """Summarizes a numeric array, such as a segmentation mask. Any other value is returned unchanged.

    `sha256` covers the bytes in C order, and `positive_fraction` is the share of values above `threshold`.
    """
    array = _numeric(values)
    if array is None:
        return values
    mask = _mask(values)
    shown = values.compressed() if mask else array
    return {
        **_signature(array),
        **mask,
        "mean_confidence": float(shown.mean()) if shown.size else None,
        "positive_fraction": int((shown > threshold).sum()) / shown.size if shown.size else None,
        "threshold": threshold,
    }


def _numeric(value: Any) -> Any:
    array = value.detach().cpu() if hasattr(value, "detach") else value
    array = array.__array__() if hasattr(array, "__array__") else None
    return array if array is not None and array.dtype.kind in "biuf" else None


def _mask(value: Any) -> dict[str, str]:
    """Describes the mask of a NumPy masked array, if it hides anything."""
    if not hasattr(value, "compressed") or not value.mask.any():
        return {}
    return {"mask_sha256": sha256(value.mask.tobytes()).hexdigest()}


def _signature(array: Any) -> dict[str, Any]:
    content = array.data if array.flags.c_contiguous else array.tobytes()
    return {"shape": list(array.shape), "dtype": str(array.dtype), "sha256": sha256(content).hexdigest()}
