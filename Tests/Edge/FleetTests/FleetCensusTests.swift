import ApusFleet
import Foundation
import Testing

struct FleetCensusTests {
    @Test func `the statistics have the member names that other centers and operators read`() throws {
        let json = try JSONEncoder().encode(FleetCensus(running: 1))
        let members = try #require(try JSONSerialization.jsonObject(with: json) as? [String: Any])
        #expect(
            members.keys.sorted() == [
                "current", "devices", "dropped", "fullDisks", "models", "nodes", "queued", "refusals", "rest",
                "running", "trial", "troubles",
            ])
    }
}
