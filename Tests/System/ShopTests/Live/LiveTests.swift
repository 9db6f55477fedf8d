import TestTiers
import Testing

/// Tests that run a whole shop, one after the other: each of them wants the machine for itself.
@Suite(.tags(.heavy), .serialized)
enum LiveTests {}
