import Testing

@testable import ApusSites

struct LinkAdmissionTests {
    private typealias Admission = LinkAdmission<String>

    @Test func `a flood evicts its own connections, and neither a site's handshake nor its slot`() {
        var admission = Admission()
        let (known, slow) = (admission.admit("known", from: "flood").id, admission.admit("slow", from: "site").id)
        let isKnown = admission.authenticate(known, from: "flood")
        let evicted = (0..<Admission.maxUnauthenticated + 9).compactMap {
            admission.admit("\($0)", from: "flood").evicted
        }
        #expect(evicted == (0..<10).map { "\($0)" })
        let isSlowAdmitted = admission.authenticate(slow, from: "site")
        #expect(isKnown && isSlowAdmitted && admission.isAuthenticated(known))
    }

    @Test func `authenticated connections are bounded, and one that ends frees its slot`() {
        var admission = Admission()
        let ids = (0...Admission.maxAuthenticated).map { _ in
            let id = admission.admit("", from: "site").id
            _ = admission.authenticate(id, from: "site")
            return id
        }
        #expect(ids.count(where: admission.isAuthenticated) == Admission.maxAuthenticated)
        admission.remove(ids[0], from: "site")
        let isAdmitted = admission.authenticate(ids[Admission.maxAuthenticated], from: "site")
        #expect(isAdmitted)
    }
}
