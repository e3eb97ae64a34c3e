"""Read the type annotations of a solution's messages and saved state."""

import annotationlib
import dataclasses
import functools
import re
import sys
import types
import typing
from collections import abc
from typing import Any

import msgspec

from labgob.errors import LabgobError

__tracebackhide__ = True  # a failure points at the line that called, not in here

_CONCRETE: dict[Any, type] = {  # what msgspec decodes for an abstract class
    **dict.fromkeys((abc.Collection, abc.Sequence, abc.MutableSequence), list),
    **dict.fromkeys((abc.Set, abc.MutableSet), set),
    **dict.fromkeys((abc.Mapping, abc.MutableMapping), dict),
}


@functools.lru_cache(maxsize=256)
def field_types(T: Any) -> dict[str, Any]:
    """Return the annotations of a class's fields. For `Entry[int]`, they contain int instead of the type parameter."""
    cls = typing.get_origin(T) or T
    check_field_names(cls)
    try:
        hints = typing.get_type_hints(cls)
    except NameError as e:
        raise LabgobError(
            f"labgob: a field of {name_of(cls)} is annotated with an unknown name: {e}. "
            "Define or import it at the top of the module, and not under `if TYPE_CHECKING`"
        ) from None
    except TypeError:  # as for `Config: Config | None = None`, which means `None | None`
        texts = annotationlib.get_annotations(cls, format=annotationlib.Format.STRING)
        for name in texts:
            if name in vars(cls) and name in re.findall(r"(?<![\w.])\w+", " ".join(texts.values())):
                raise _hidden_type(cls, name) from None
        raise
    arguments = dict(zip(getattr(cls, "__parameters__", ()), typing.get_args(T), strict=False))
    return {name: _substitute(hint, arguments) for name, hint in hints.items()} if arguments else hints


def check_field_names(cls: Any) -> None:
    """Raise LabgobError for `Role: Role = ...`. In each annotation of its class, that name means the default."""
    fields = dataclasses.fields(cls) if dataclasses.is_dataclass(cls) else ()
    hints = [field.type for field in fields]
    for hint in hints.copy():
        if typing.get_origin(hint) is not typing.Literal:  # whose arguments are values
            hints += typing.get_args(hint)
    for field in fields:
        is_global = field.name in vars(sys.modules.get(cls.__module__, cls))
        is_none = is_global and field.type is types.NoneType  # as `Role: Optional[Role] = None` becomes
        if is_none or any(hint is field or (is_global and hint is field.default) for hint in hints):
            raise _hidden_type(cls, field.name)


def _hidden_type(cls: type, field: str) -> LabgobError:
    return LabgobError(
        f"labgob: the field {field} of {name_of(cls)} hides the type of the same name: rename the field, "
        "or begin the file with `from __future__ import annotations`"
    )


def _substitute(hint: Any, arguments: dict[Any, Any]) -> Any:
    """Replace type parameters in an annotation."""
    if isinstance(hint, typing.TypeVar):
        return arguments.get(hint, hint)
    parameters = () if isinstance(hint, type) else getattr(hint, "__parameters__", ())
    return hint[tuple(arguments.get(p, p) for p in parameters)] if parameters else hint


def kind_of(hint: Any) -> Any:
    """Return the class in an annotation, such as list for `list[int]` and for `Sequence[int]`."""
    kind = typing.get_origin(hint) or hint
    return _CONCRETE.get(kind, kind)


def without_names(hint: Any) -> Any:
    """Return the type that a NewType, a `type` alias, a bound type variable or `Final[...]` stands for.

    An alias that contains itself stands for Any.
    """
    kind = typing.get_origin(hint) or hint
    if isinstance(kind, typing.NewType):
        return without_names(kind.__supertype__)
    if isinstance(kind, typing.TypeVar) and kind.__bound__:
        return without_names(kind.__bound__)
    if kind in (typing.Final, typing.Annotated) and typing.get_args(hint):
        return without_names(typing.get_args(hint)[0])
    if isinstance(kind, typing.TypeAliasType):
        if _is_recursive(kind):
            return Any
        return without_names(kind.__value__[typing.get_args(hint)] if typing.get_args(hint) else kind.__value__)
    return hint


def _is_recursive(hint: Any, *outer: Any) -> bool:
    """Return whether the aliases in an annotation lead in a circle."""
    kind = typing.get_origin(hint) or hint
    if not isinstance(kind, typing.TypeAliasType):
        return any(_is_recursive(argument, *outer) for argument in typing.get_args(hint))
    return kind in outer or _is_recursive(kind.__value__, *outer, kind)


def is_interface(annotation: Any) -> bool:
    """Return whether the values of a type travel with their classes, as in a field typed Any, although it names them.

    That holds for a union of dataclasses, such as `Put | Append`, and for a `type` alias that contains itself.
    """
    hint = without_names(annotation)
    if hint is Any:
        return _is_recursive(annotation)
    kinds = [kind_of(arm) for arm in arms_of(hint)]
    records = [kind for kind in kinds if dataclasses.is_dataclass(kind)]
    return len(records) > 1 or bool(records and (dict in kinds or frozendict in kinds))


def arms_of(annotation: Any) -> list[Any]:
    """Return the alternatives of a union, or else the annotation itself."""
    hint = without_names(annotation)
    if isinstance(hint, types.UnionType):
        return [arm for argument in typing.get_args(hint) for arm in arms_of(argument)]
    return [hint]


def without_none(hint: Any) -> Any:
    """Return `T` for `T | None`, and any other annotation unchanged."""
    arms = [arm for arm in typing.get_args(hint) if arm is not type(None)]
    return arms[0] if isinstance(hint, types.UnionType) and len(arms) == 1 else hint


def is_foreign(T: Any) -> bool:
    """Return whether `T` is a class of attrs or a msgspec.Struct. msgspec encodes both by itself."""
    return isinstance(T, type) and (hasattr(T, "__attrs_attrs__") or issubclass(T, msgspec.Struct))


def is_named_tuple(T: Any) -> bool:
    return isinstance(T, type) and issubclass(T, tuple) and hasattr(T, "_fields")


def name_of(T: Any) -> str:
    if isinstance(T, type) and typing.get_origin(T) is None:
        return T.__qualname__ if T.__module__ == "builtins" else f"{T.__module__}.{T.__qualname__}"
    return repr(T)
