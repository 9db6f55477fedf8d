import ApusPSK
import TestTiers
import Testing

@Suite(.tags(.system, .alone)) struct LinkAdmissionTests {
    private let empty = LinkAdmission<String>(maxAuthenticated: 32, maxUnauthenticated: 16)

    @Test func `a flood evicts its own connections, and neither a site's handshake nor its slot`() {
        var admission = empty
        let (known, slow) = (admission.admit("known", from: "flood").id, admission.admit("slow", from: "site").id)
        let isKnown = admission.authenticate(known, from: "flood")
        let evicted = (0..<empty.maxUnauthenticated + 9).compactMap {
            admission.admit("\($0)", from: "flood").evicted
        }
        #expect(evicted == (0..<10).map { "\($0)" })
        let isSlowAdmitted = admission.authenticate(slow, from: "site")
        #expect(isKnown && isSlowAdmitted && admission.isAuthenticated(known))
    }

    @Test func `authenticated connections are bounded, and one that ends frees its slot`() {
        var admission = empty
        let ids = (0...empty.maxAuthenticated).map { _ in
            let id = admission.admit("", from: "site").id
            _ = admission.authenticate(id, from: "site")
            return id
        }
        #expect(ids.count(where: admission.isAuthenticated) == empty.maxAuthenticated)
        admission.remove(ids[0], from: "site")
        let isAdmitted = admission.authenticate(ids[empty.maxAuthenticated], from: "site")
        #expect(isAdmitted)
    }
}
