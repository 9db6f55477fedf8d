// A test needs no other import of Apus.
@_exported public import ApusApp
