"""Short records of large arrays."""

from collections.abc import Callable, Mapping
from hashlib import sha256
from typing import Any

from ._content import is_sparse
from ._inputs import has_repeated_keys


def hash_arrays(value: Any) -> Any:
    """Replaces each numeric array in a value by its `shape`, its `dtype` and the `sha256` of its bytes in C order.

    It looks into lists, tuples and mappings. Data frames stay as they are, because their labels matter.
    """
    try:
        return _replace_arrays(value, lambda original, array: _signature(array) | _mask(original))
    except Exception:  # Foreign conversions may raise anything. The value is then hashed as it is without `input_as`.
        return value


def summarize_array(values: Any, threshold: float = 0.5) -> Any:
    """Summarizes a numeric array, such as a segmentation mask, or each array in a list, tuple or mapping.

    A value without arrays is returned unchanged.
    `sha256` covers the bytes in C order, and `positive_fraction` is the share of values above `threshold`.
    """
    array = _numeric(values)
    if array is not None:
        return _summary(values, array, threshold)

    has_arrays = False

    def summarize(original: Any, nested: Any) -> dict[str, Any]:
        nonlocal has_arrays
        has_arrays = True
        return _summary(original, nested, threshold)

    try:
        summarized = _replace_arrays(values, summarize)
    except RecursionError:  # A container holds itself.
        return values
    return summarized if has_arrays else values


def _replace_arrays(value: Any, replace: Callable[[Any, Any], object]) -> Any:
    """Copies nested containers. `replace` takes each array twice: as it was given, and as a NumPy array."""
    if isinstance(value, Mapping):
        if is_sparse(value) or has_repeated_keys(value):  # A dict would lose the shape, or some of the values.
            return value
        return {key: _replace_arrays(item, replace) for key, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_replace_arrays(item, replace) for item in value]

    if hasattr(type(value), "columns") or hasattr(type(value), "iloc"):
        return value
    try:
        array = _numeric(value)
    except Exception:  # NumPy can't represent every tensor, and that must not affect the arrays next to it.
        return value
    return value if array is None or array.ndim == 0 else replace(value, array)


def _summary(values: Any, array: Any, threshold: float) -> dict[str, Any]:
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
    # Files have a `detach` too, which makes them unusable.
    is_tensor = hasattr(value, "detach") and hasattr(value, "cpu")
    array = value.detach().cpu() if is_tensor else value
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
