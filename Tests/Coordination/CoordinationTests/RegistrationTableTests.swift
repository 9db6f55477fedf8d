import ApusKV
import ApusPrimitives
import Testing

@testable import ApusCoordination

/// Changes registrations while requests to the store are in flight.
@Suite struct RegistrationTableTests {
    var table = RegistrationTable()
    let lease = LeaseID(rawValue: 7)

    @Test mutating func `a response about an older value confirms nothing`() {
        table.want("k", "old")
        table.want("k", "new")
        table.confirm("k", value: "old", lease: lease)
        #expect(!table.isConfirmed("k"))
        #expect(table.tasks == [.put("k", "new", overwrites: true)])
        table.confirm("k", value: "new", lease: lease)
        #expect(table.isConfirmed("k"))
        #expect(table.tasks.isEmpty)
    }

    @Test mutating func `a registration withdrawn while it is written is deleted`() {
        table.want("k", "v")
        #expect({ table.withdraw("k") }())
        table.lease = lease
        table.confirm("k", value: "v", lease: lease)
        #expect(table.tasks == [.delete("k", lease: lease)])
        table.confirmDeleted("k")
        #expect(table.tasks.isEmpty)
        #expect(!{ table.withdraw("k") }())
    }

    @Test mutating func `an explicit registration overwrites, whatever was found before it`() {
        table.lease = lease
        table.want("k", "old")
        table.confirm("k", value: "old", lease: lease)
        table.loseLease(lease)
        #expect(table.tasks == [.put("k", "old", overwrites: false)])
        table.want("k", "new")
        #expect(!{ table.noteTaken("k") }())
        #expect(table.tasks == [.put("k", "new", overwrites: true)])
    }

    @Test mutating func `a taken key is tried again, and reported once`() {
        table.lease = lease
        table.want("k", "v")
        table.confirm("k", value: "v", lease: lease)
        table.doubt(["k"])
        #expect({ table.noteTaken("k") }())
        #expect(!{ table.noteTaken("k") }())
        #expect(table.tasks == [.put("k", "v", overwrites: false)])
    }

    @Test mutating func `a rejected value is not tried again, but a newer one is`() {
        let error = CoordinationError(.invalidRequest, "too big")
        table.want("k", "v")
        table.reject("k", "an older value", because: error)
        #expect({ table.takeRejection(of: "k") == nil }())
        table.reject("k", "v", because: error)
        #expect(table.tasks.isEmpty)
        #expect({ table.takeRejection(of: "k")?.message }() == "too big")
        #expect({ table.takeRejection(of: "k") == nil }())
        table.want("k", "v")
        table.reject("k", "v", because: error)
        table.want("k", "small")
        #expect(table.tasks == [.put("k", "small", overwrites: true)])
    }

    @Test mutating func `a lost lease drops everything but the wanted registrations`() {
        table.lease = lease
        for key: Bytes in ["a", "b", "c"] { table.want(key, "v") }
        table.confirm("a", value: "v", lease: lease)
        table.confirm("b", value: "v", lease: lease)
        #expect({ table.withdraw("b") }())
        table.loseLease(LeaseID(rawValue: 8))
        #expect(table.isConfirmed("a"))
        table.loseLease(lease)
        #expect(table.lease == nil)
        #expect(table.tasks == [.put("a", "v", overwrites: false), .put("c", "v", overwrites: true)])
    }
}
