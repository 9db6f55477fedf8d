@_exported public import class ApusChannels.Signal
// ApusChannels is not re-exported as a whole, because its `Channel` type would clash with NIO's.
@_exported public import struct ApusChannels.TimeSource
@_exported public import class ApusChannels.Waiter
