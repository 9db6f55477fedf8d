// This module's API uses types of ApusHTTP, such as `ServerTLS`, so callers need no other import.
@_exported public import ApusHTTP
