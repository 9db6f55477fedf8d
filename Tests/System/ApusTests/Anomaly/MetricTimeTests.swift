import Testing

@testable import apus

@Suite struct MetricTimeTests {
    private typealias Export = MetricExport

    @Test(arguments: [
        "2026-03-14T15:42:00.000+01:00", "2026-03-14 09:42:00 -0500 EST", "14.03.2026 14:42", "14.3.2026 14.42.00",
        "3/14/26 2:42 PM", "14/03/2026, 2:42:00 p.m.", "14-Mar-26 14:42", "March 14th 2026, 14:42:00.000",
        "Sat, 14 Mar 2026 14:42:00 GMT", "Sat Mar 14 15:42:00 CET 2026", "14/Mar/2026:14:42:00 +0000",
        "Sat Mar 14 2026 15:42:00 GMT+0100 (Central European Standard Time)", "14. März 2026 14:42 Uhr",
        "14 mars 2026 à 14h42", "2026年3月14日 14:42", "2026. 3. 14. 오후 2:42:00", "20260314T144200Z", "20260314144200",
        "1773499320", "1773499320000", "1,773,499,320,000", "1773499320000000", "46095.6125", "2026-03-14 14:42 IST",
    ])
    func `a time is read in every usual spelling`(time: String) throws {
        #expect(Export.times(try Export.series("time;value\n\(time);7\n")[0]) == ["2026-03-14 14:42:00"])
    }

    @Test(arguments: [
        "1,001.50", "10.1.12.13", "2026-02-30", "2026-03-14 14:61", "13:00 PM", "web-1", "2026-03-14 soon",
    ])
    func `other text is not a time`(text: String) {
        #expect(WrittenTime(text) == nil)
    }

    @Test func `a date and a time of day in separate columns are joined`() {
        Export.expect(Export.text("Date,Time,Value\n") { "2026-03-14,14:\($0.minute):00,\($0.value)" })
        Export.expect(Export.text("") { "2:\($0.minute) PM,3/14/2026 0:00,\($0.value)" })
        Export.expect(Export.text("Datum;Uhrzeit;Wert\n") { "14.03.2026;14.\($0.minute);\($0.value)" })
        Export.expect(Export.text("date,time,load\n") { "20260314,14\($0.minute)00,\($0.value)" })
        Export.expect(Export.text("Date,Time,Load\n") { "46095,14:\($0.minute),\($0.value)" })
        Export.expect(Export.text("Date,Time,Load\n") { "46095,\(Double(840 + $0.index) / 1440),\($0.value)" })
        Export.expect(Export.text("Date,Time,Load\n") { "2026-03-14,1899-12-30 14:\($0.minute):00,\($0.value)" })
        Export.expect(Export.text("Year,Month,Day,Hour,Minute,Load\n") { "2026,3,14,14,\($0.index),\($0.value)" })
        Export.expect(
            Export.text("d,h,m,load\n") { "2026-03-14,14,\($0.index),\($0.value)" }, "--time d --time h --time m")
    }

    @Test func `the time column is chosen among several, or the command asks`() throws {
        Export.expect(Export.text("exported,day,at,value\n") { "2026-04-01 08:00,2026-03-14,\($0.time),\($0.value)" })
        func late(_ row: Export.Row) -> String { "2026-03-14 16:0\(row.index % 7):00" }
        Export.expect(Export.text("ingested,timestamp,value\n") { "\(late($0)),\($0.epoch),\($0.value)" })
        let open: String = Export.text("stored,measured,value\n") { "\(late($0)),\($0.time),\($0.value)" }
        Export.expect(open, error: "the columns 'stored', 'measured' could be the time; choose with --time")
        Export.expect(open, "--time measured")
        let interval: String = Export.text("from,to,value\n") { "\($0.time),2026-03-14 14:\($0.minute):59,\($0.value)" }
        Export.expect(interval)
        #expect(try Export.report(interval).notes == ["the time is taken from 'from'; --time chooses another column"])
        Export.expect(Export.text("bucket,time_ms\n") { "\($0.epoch),\($0.value)" }, names: ["time_ms"])
        Export.expect(
            Export.text("bytes,created_at,end_time\n", newestFirst: true) { "\($0.value),\($0.epoch),\($0.epoch + 9)" },
            names: ["bytes"])
        let beside: String = Export.text("Time,a,Time,b\n") { "2026-03-15 14:\($0.minute),1,\($0.time),\($0.value)" }
        Export.expect(beside, error: "choose with --time")
        Export.expect(beside, "--time 3 --column b")
    }

    @Test func `the command asks whether a two-digit year comes first`() {
        let text: String = Export.text("time,value\n") { "26-03-14 14:\($0.minute),\($0.value)" }
        Export.expect(text, error: "line 2: '26-03-14 14:00' can be read in two ways; give --dates ymd")
        Export.expect(text, "--dates ymd")
    }

    @Test func `times that a spreadsheet has rounded are rejected`() {
        Export.expect(Export.text("time,value\n") { "1.7735E+12,\($0.value)" }, error: "has lost digits of the time")
    }

    @Test(arguments: [false, true])
    func `the repeated hour keeps its order`(isNewestFirst: Bool) throws {
        let clocks: [String] = ["01:30", "02:00", "02:30", "02:00", "02:30", "03:00"]
        let lines: [String] = clocks.enumerated().map { "2026-10-25 \($1),\($0)\n" }
        let text: String = "time,value\n" + (isNewestFirst ? lines.reversed() : lines).joined()
        let plain: RecordedSeries = try Export.series(text)[0]
        #expect(plain.samples.map(\.value) == [0, 1, 2, 3, 4, 5])
        #expect(Export.times(plain) == clocks.map { "2026-10-25 \($0):00" })
        let zoned: RecordedSeries = try Export.series(text, "--timezone Europe/Berlin")[0]
        #expect(zoned.samples.map(\.value) == [0, 1, 2, 3, 4, 5])
        #expect(Export.times(zoned)[2...3] == ["2026-10-25 02:30:00+02:00", "2026-10-25 02:00:00+01:00"])
    }

    @Test func `a zone converts the output, and rejects a time that it skipped`() throws {
        let series: RecordedSeries = try Export.series("ts,value\n1773499320,1\n", "--timezone America/New_York")[0]
        #expect(Export.times(series) == ["2026-03-14 10:42:00-04:00"])
        Export.expect("time,value\n2026-03-29 02:30,1\n", "--timezone Europe/Berlin", error: "does not exist in Europe")
    }

    @Test func `times of day pass midnight`() throws {
        let series: RecordedSeries = try Export.series("Time,Load\n00:01,3\n00:00,2\n23:59,1\n")[0]
        #expect(Export.times(series) == ["23:59:00", "00:00:00", "00:01:00"])
    }

    @Test func `repeated and unreadable times are reported`() throws {
        let coarse: String = Export.text("time,a,b\n") { "3/14/26 14:0\($0.index / 5),\($0.index % 4),\($0.value)" }
        let report: AnomalyCommand.Report = try Export.report(coarse)
        #expect(report.analyses.map(\.series.name) == ["a", "b"])
        #expect(report.notes.first?.hasPrefix("a: lines 2 and 3 have the same time (repeated times: 38)") == true)
        let yearless: String = Export.text("Time,Load\n") { "Mar 14 14:\($0.minute):00,\($0.value)" }
        #expect(try Export.report(yearless).notes.first?.contains("which are not times") == true)
    }
}
