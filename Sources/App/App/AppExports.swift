// An application needs no other import for its methods, routes, tables, sagas, events, commands and services.
@_exported public import ApusHosting
@_exported public import ApusMessaging
@_exported public import ApusRPC
@_exported public import ApusResilience
@_exported public import ApusSQL
@_exported public import ApusTransactions
@_exported public import Hummingbird
@_exported public import Logging

@_exported public import enum ApusPlacement.PartitionRoute
@_exported public import struct ApusSecurity.PasswordHash
@_exported public import struct ApusSecurity.PasswordHasher
@_exported public import enum ApusSecurity.Secrets
@_exported public import struct ApusSecurity.TokenLifetimes
// Exporting these modules whole would make names such as `Service` and `Option` ambiguous in programs that have their own.
@_exported public import struct ArgumentParser.CommandConfiguration
@_exported public import protocol ArgumentParser.ParsableCommand
@_exported public import func ServiceLifecycle.gracefulShutdown
