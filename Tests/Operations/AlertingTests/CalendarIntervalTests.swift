import ApusDocuments
import ApusPromQL
import Foundation
import Testing

@testable import ApusAlerting

@Suite struct CalendarIntervalTests {
    private static let office: String = "times: [{start_time: '09:00', end_time: '17:00'}]"
    private static let cases: [(String, String, Bool)] = [
        (office, "2024-03-09T09:00:00Z", true), (office, "2024-03-09T17:00:00Z", false),
        (office + ", location: Europe/Berlin", "2024-03-30T07:30:00Z", false),
        (office + ", location: Europe/Berlin", "2024-03-31T07:30:00Z", true),
        ("times: [{start_time: 22:00, end_time: 24:00}]", "2024-03-09T23:59:59Z", true),
        ("weekdays: ['Monday:friday']", "2024-03-08T23:00:00Z", true),
        ("weekdays: ['monday:friday'], location: Asia/Tokyo", "2024-03-08T23:00:00Z", false),
        ("days_of_month: ['-2:-1']", "2024-02-28T00:00:00Z", true),
        ("days_of_month: [-1]", "2024-02-28T00:00:00Z", false),
        ("days_of_month: ['30:31']", "2024-02-29T00:00:00Z", false),
        ("months: ['1:february', december], years: ['2023:2024']", "2024-12-31T00:00:00Z", true),
        ("months: [12], years: [2023]", "2024-12-31T00:00:00Z", false),
    ]

    private func routing(_ interval: String, routes: String = "{mute_time_intervals: [i]}") throws -> AlertRouting {
        try AlertRouting(
            text: """
                time_intervals: [{name: i, time_intervals: [{\(interval)}]}]
                route: {receiver: a, group_wait: 0s, group_interval: 1h, repeat_interval: 1d, routes: [\(routes)]}
                receivers:
                - {name: a, command_configs: [{command: 'true'}]}
                - {name: b, command_configs: [{command: 'true'}]}
                """)
    }

    @Test(arguments: cases)
    func `an interval contains the instants that satisfy all its fields`(text: String, time: String, isInside: Bool)
        throws
    {
        let date: Date = try Date(time, strategy: .iso8601)
        #expect(try routing(text).root?.children[0].isMuted(at: Int64(date.timeIntervalSince1970) * 1000) == isInside)
    }

    @Test(arguments: [
        "times: [{start_time: '22:00', end_time: '06:00'}]", "times: [{start_time: '25:00', end_time: '26:00'}]",
        "weekdays: ['friday:monday']", "days_of_month: [0]", "days_of_month: ['-1:3']", "months: [13]",
        "location: Europe/Nowhere",
    ])
    func `an invalid interval is rejected`(text: String) {
        #expect(throws: PolicyError.self) { try routing(text) }
    }

    /// The alert fires from midnight on. Each notification is its hour and its receiver.
    @Test(arguments: [
        ("{active_time_intervals: [i], continue: true}, {mute_time_intervals: [i], receiver: b}", "0b 9a"),
        ("{active_time_intervals: [i]}, {receiver: b}", "9a"),
        ("{active_time_intervals: [i], routes: [{receiver: b}]}", "0b"),
        ("{mute_time_intervals: [i], continue: true}, {active_time_intervals: [i]}", "0a"),
    ])
    func `a muted route notifies when its interval allows`(routes: String, expected: String) throws {
        let routing: AlertRouting = try routing(Self.office, routes: routes)
        let alerts: [Alert] = [Alert(labels: ["alertname": "A"], expression: "", activeAt: 0, firedAt: 0)]
        var machine: NoticeMachine = NoticeMachine()
        var lines: [String] = []
        for hour in Int64(0)..<20 {
            let now: Int64 = hour * 3_600_000
            machine.update(firing: alerts, routing: routing, at: now)
            let muting: Muting = Muting(SilenceList(), [], firing: alerts, at: now)
            for notice in machine.flush(routing: routing, muting: muting, at: now) {
                machine.finished(notice, failed: [], at: now)
                lines.append("\(hour)\(notice.receiver)")
            }
        }
        #expect(lines.joined(separator: " ") == expected)
    }
}
