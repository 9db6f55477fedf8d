// Keys and verifiers take a `WallClock`, so callers need no other import.
@_exported public import ApusRuntime
