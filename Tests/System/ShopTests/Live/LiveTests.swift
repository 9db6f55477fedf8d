import TestTiers
import Testing

/// Tests that run a whole shop. They are serialized, because each needs the whole machine.
@Suite(.tags(.heavy), .serialized)
enum LiveTests {}
