// Credentials, settings and statuses are the same as a device's.
@_exported public import ApusDevice
