import ApusCoordination
import ApusDevice
import ApusDocuments
import ApusGRPC
import ApusGateway
import ApusSites
import ApusText
import Testing

@testable import ApusNode

/// Checks that durations and addresses have the same syntax in every area.
@Suite struct SharedSyntaxTests {
    @Test(arguments: [
        ("1h30m", Duration.seconds(5_400)), ("1h 30m", .seconds(5_400)), ("1.001 s", .milliseconds(1_001)),
        ("0", .zero),
        ("7µs", .microseconds(7)), ("9007199254740993ns", .nanoseconds(9_007_199_254_740_993)),
    ])
    func `a duration is the same in a flag, a policy file and a live setting`(text: String, duration: Duration) throws {
        #expect(GoDuration.parse(text) == duration)
        #expect(try PolicyNode.documents(in: text, file: "a.yaml").first?.duration() == duration)
        #expect(SettingValue(text, like: .duration(.zero)) == .duration(duration))
    }

    @Test(arguments: [
        ("::1:80", "::1"), ("[::1]:80", "::1"), ("a_b.example:80", "a_b.example"), ("::1", nil), ("http://a:80", nil),
    ])
    func `an address is the same for Raft, gRPC, sites and edge nodes`(text: String, host: String?) {
        #expect((try? TCPTransport.parse(text))?.host == host)
        #expect(GRPCEndpoint(text) == host.map { .host($0, port: 80) })
        #expect(SiteAddress(text)?.host == host)
        #expect((try? EdgeAddress(text))?.host == host)
    }

    @Test func `an access rule rejects a zone, which it would ignore`() {
        #expect(throws: GatewayError.self) { try IPNetwork("fe80::%eth0/64") }
    }
}
