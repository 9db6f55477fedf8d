// The pages of a section need no other import.
@_exported public import struct ApusHosting.HTML
