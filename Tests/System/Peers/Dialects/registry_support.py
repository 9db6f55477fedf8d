"""What the scripts for Consul's, Eureka's and DNS clients share."""
import time


def eventually(condition, seconds=120):
    end = time.monotonic() + seconds
    while not condition():
        assert time.monotonic() < end, "the condition never held"
        time.sleep(0.02)


def same(actual, expected):
    assert actual == expected, f"{actual!r} is not {expected!r}"


def fails(text, call, *arguments, **options):
    try:
        call(*arguments, **options)
    except Exception as error:
        assert text in f"{type(error).__name__}: {error}", f"{text!r} is not in {error!r}"
    else:
        raise AssertionError(f"{call} did not fail")
