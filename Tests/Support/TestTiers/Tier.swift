import Foundation
import Testing

/// Divides the arguments of a test between `make test` and `make test-system`.
///
///     @Test(.tags(.engines), arguments: Tier.cases([Engine.sqlite], system: [.postgres]))
public enum Tier {
    /// Returns the cases of the tier that is running, which `scripts/test` names in `APUS_TIER`. `make prove` and
    /// `swift test` get both lists.
    ///
    /// The test must have the tag `engines`. Otherwise only one tier would run it, and the other's cases would never run.
    public static func cases<Case>(_ embedded: [Case], system: [Case]) -> [Case] {
        if let test = Test.current {
            precondition(test.tags.contains(.engines), "\(test.name) uses Tier.cases, so it needs .tags(.engines)")
        }
        return switch ProcessInfo.processInfo.environment["APUS_TIER"] {
        case "test": embedded
        case "system": system
        default: embedded + system
        }
    }
}
