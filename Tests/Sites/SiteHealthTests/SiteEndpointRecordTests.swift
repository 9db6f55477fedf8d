import ApusSiteHealth
import Foundation
import Testing

struct SiteEndpointRecordTests {
    @Test func `a record has the member names that other sites send`() throws {
        let json = """
            {"door": {"site": "a", "index": 1}, "state": {"isReady": true, "isDraining": false, "load": 0},
             "hasMajority": true, "ageMilliseconds": 7}
            """
        let record = try JSONDecoder().decode(SiteEndpointRecord.self, from: Data(json.utf8))
        #expect(record.endpoint == SiteEndpointID(site: "a", index: 1))
    }
}
