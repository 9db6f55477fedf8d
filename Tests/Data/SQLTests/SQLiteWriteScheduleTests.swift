import Testing

@testable import ApusSQL

struct SQLiteWriteScheduleTests {
    private typealias Schedule = SQLiteWriteSchedule<Write>

    private struct Write {
        let name: String
        let milliseconds: Int
    }

    private var schedule = Schedule()

    private mutating func add(_ count: Int, _ name: String, of caller: Int?, taking milliseconds: Int = 0) {
        for _ in 0..<count { schedule.append(Write(name: name, milliseconds: milliseconds), of: caller) }
    }

    /// Returns the names of the writes of the next group.
    private mutating func group() -> String {
        var names = ""
        schedule.beginGroup()
        while let write = schedule.next() {
            schedule.record(.milliseconds(write.milliseconds))
            names += write.name
        }
        return names
    }

    private mutating func groups() -> [String] {
        var all: [String] = []
        while !schedule.isEmpty, all.count < 100 { all.append(group()) }
        return all
    }

    @Test mutating func `callers and the platform are served in rotation`() {
        add(3, "a", of: 1)
        add(2, "b", of: 2)
        add(1, "p", of: nil)
        #expect(groups() == ["abpaba"])
    }

    @Test mutating func `a group ends at 128 bodies, or after 250 ms`() {
        add(130, "a", of: 1)
        #expect(groups().map(\.count) == [128, 2])
        add(12, "a", of: 1, taking: 25)
        #expect(groups().map(\.count) == [10, 2])
        add(4, "a", of: 1, taking: 100)
        #expect(groups().map(\.count) == [3, 1])
    }

    @Test(arguments: [100, 1_000])
    mutating func `all writes that have waited for a slow body are committed before its caller's next`(time: Int) {
        add(3, "S", of: 1, taking: time)
        add(200, "b", of: 2)
        let all = groups()
        #expect(all.joined() == "S" + String(repeating: "b", count: 200) + "SS")
        #expect(!all.contains { $0.contains("bS") })
    }

    @Test mutating func `a steady flow of quick writes does not starve a slow caller`() {
        add(3, "S", of: 1, taking: 1_000)
        var names = ""
        for _ in 0..<6 {
            add(2, "b", of: 2)
            names += group()
        }
        #expect(names.count { $0 == "S" } == 3)
    }

    @Test mutating func `a caller is slow only until one of its bodies is quick`() {
        add(1, "S", of: 1, taking: 1_000)
        add(2, "a", of: 1)
        add(2, "b", of: 2)
        #expect(groups() == ["S", "bb", "aa"])
        add(1, "b", of: 2)
        add(1, "a", of: 1)
        #expect(groups() == ["ba"])
    }

    @Test mutating func `the slow callers are forgotten at their bound`() {
        for caller in 0...Schedule.maxSlowCallers {
            add(1, "S", of: caller, taking: 1_000)
            _ = group()
        }
        add(1, "b", of: nil)
        add(1, "a", of: 0)
        #expect(groups() == ["ba"])
    }

    @Test mutating func `a renewal that arrives during a slow body is committed with it`() {
        add(2, "S", of: 1, taking: 1_000)
        schedule.beginGroup()
        #expect(schedule.next()?.name == "S")
        schedule.append(Write(name: "r", milliseconds: 0), of: nil, isRenewal: true)
        schedule.record(.seconds(1))
        #expect(schedule.next()?.name == "r")
        #expect(schedule.next() == nil)
    }
}
