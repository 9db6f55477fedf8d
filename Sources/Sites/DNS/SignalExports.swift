// `DNSServer.boundPort` is in the released API, and the API check does not follow a package import.
@_exported public import class ApusChannels.Signal
