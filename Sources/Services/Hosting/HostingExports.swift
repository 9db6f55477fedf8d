@_exported public import struct ApusHTTP.ServerTLS
