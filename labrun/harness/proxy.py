"""A server or client of an instructor's own lab, as a test uses it."""

import functools
from collections.abc import Callable
from typing import Any

from labrpc.harness.instance import Instance, is_method

__tracebackhide__ = True

Caller = Callable[[Instance, str, functools.partial[Any]], Any]
"""Calls a method for a test, given the instance, the method's name, and the method with its arguments."""


class Proxy:
    """An instance as a test uses it. Attributes are those of the solution's object, and `call` calls methods."""

    def __init__(self, instance: Instance, call: Caller) -> None:
        vars(self).update(_proxied_instance=instance, _call_through_harness=call)

    def __repr__(self) -> str:
        return f"<{self._proxied_instance}>"

    def __getattr__(self, name: str) -> Any:
        value = getattr(self._proxied_instance.made, name)
        return _Method(self._proxied_instance, name, value, self._call_through_harness) if is_method(value) else value

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._proxied_instance.made, name, value)


class _Method:
    """A method of a Proxy. pytest shows it in the report of a failed assert."""

    def __init__(self, instance: Instance, name: str, method: Callable[..., Any], call: Caller) -> None:
        self.__name__ = name
        self._instance = instance
        self._method = method
        self._call = call

    def __repr__(self) -> str:
        return f"<{self._instance}>.{self.__name__}"

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        return self._call(self._instance, self.__name__, functools.partial(self._method, *args, **kwargs))


def instance_of(proxy: object) -> Instance:
    """Return the instance behind a server or a client of a test. Raises TypeError for any other object."""
    if not isinstance(proxy, Proxy):
        raise TypeError(f"expected a running server of `servers`, or a client from make_client, not {proxy!r}")
    instance: Instance = proxy._proxied_instance
    return instance
