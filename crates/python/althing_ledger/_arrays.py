"""A short record of a large array."""

from hashlib import sha256
from typing import Any


def summarize_array(values: Any, threshold: float = 0.5) -> Any:
    """Summarizes a numeric array, such as a segmentation mask. Any other value is returned unchanged.

    `sha256` covers the bytes in C order, and `positive_fraction` is the share of values above `threshold`.
    """
    array = values.detach().cpu() if hasattr(values, "detach") else values
    array = array.__array__() if hasattr(array, "__array__") else None
    if array is None or array.dtype.kind not in "biuf":
        return values
    return {
        "shape": list(array.shape),
        "dtype": str(array.dtype),
        "sha256": sha256(array.tobytes()).hexdigest(),
        "mean_confidence": float(array.mean()) if array.size else None,
        "positive_fraction": int((array > threshold).sum()) / array.size if array.size else None,
        "threshold": threshold,
    }
