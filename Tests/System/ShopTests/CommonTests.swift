import ApusApp
import ApusCoordination
import ApusPrimitives
import ApusRPC
import ApusSecurity
import Foundation
import TestSupport
import Testing

@testable import shop

@Suite struct MoneyTests {
    @Test func `sums and products that do not fit are errors`() throws {
        #expect(try Money.sum(of: [Money(2), Money(3)]) == Money(5))
        #expect(try Money(250).multiplied(by: 4) == Money(1000))
        #expect(throws: MoneyOverflow.self) { try Money(.max / 2 + 1).multiplied(by: 2) }
        #expect(throws: MoneyOverflow.self) { try Money.sum(of: [Money(.max), Money(1)]) }
    }

    @Test func `JSON is a plain integer`() throws {
        #expect(try JSONCoding.encode([Money(1250)]) == Array("[1250]".utf8))
        #expect(throws: Problem.self) { try JSONCoding.decode([Money].self, from: Array("[12.5]".utf8)) }
    }
}

@Suite struct IdentifierTests {
    @Test func `shapes`() {
        #expect(ProductID.normalized(" Nest\u{2011}Box") == "nest-box")
        for text in ["", "a b", "a/b", "ü", "a\0", "..", String(repeating: "a", count: 256)] {
            #expect(ProductID.normalized(text) == nil)
        }
        #expect(Identifiers.isRecordID(Identifiers.next(at: .system)))
        for text in ["", "a.b", "a/b", "a b", "é", String(repeating: "a", count: 65)] {
            #expect(!Identifiers.isRecordID(text))
        }
    }

    @Test func `a timestamp is RFC 3339`() {
        #expect(WallClock.text(milliseconds: 1_700_000_000_123) == "2023-11-14T22:13:20.123Z")
    }
}

@Suite struct TunableTests {
    @Test func `a stored value is clamped`() {
        let tunable = Setting<Int64>("n", default: 5, in: 1...10)
        #expect(SettingValues.defaults[tunable] == 5)
        #expect(SettingValues { _ in .int(7) }[tunable] == 7)
        #expect(SettingValues { _ in .int(-3) }[tunable] == 1)
        #expect(SettingValues { _ in .int(.max) }[tunable] == 10)
    }

    @Test func `every default is in its range`() throws {
        for tunable in UserTunable.all + AuthTunable.all + InventoryTunable.all + PaymentTunable.all {
            let setting = try #require(tunable as? Setting<Int64>)
            #expect(setting.value(from: setting.storedDefault) == setting.defaultValue)
        }
    }
}
