import Testing

@testable import apus

@Suite struct MetricLayoutTests {
    private typealias Export = MetricExport

    @Test func `Grafana's long and wide forms give each series`() throws {
        let long: String =
            Export.text("sep=;\nSeries;Time;Value\n") { "web;\($0.iso);\($0.value)" }
            + Export.text("") { "db;\($0.iso);\($0.other)" }
        Export.expect(long, names: ["web", "db"])
        Export.expect(long, "--series WEB", names: ["web"])
        Export.expect(long, "--series cache", error: "--series cache is none of 'web', 'db'")
        #expect(try Export.series(long, "--by none").map(\.samples.count) == [96])
        let lines: [String] = try Export.report(long).lines
        #expect(lines.contains { $0.hasPrefix("2026-03-14 14:42:00  web  alarm ") })
        #expect(lines.last?.hasPrefix("db: samples: 48, missing: 0, alarms: ") == true)
        let all: [String] = try Export.report(long, "--all").lines
        #expect(all[0].hasPrefix("series,time,") && all[49].hasPrefix("\"db\",2026-03-14 14:00:00,5000.0,"))

        let wide: String = Export.text("\u{FEFF}sep=,\r\n\"Time\",\"web\",\"db\"\r\n") {
            "\($0.time),\($0.value),\($0.other)"
        }
        Export.expect(wide, names: ["web", "db"])
        Export.expect(wide, "--column web", names: ["web"])
    }

    @Test func `CloudWatch, Datadog, Kibana and Zabbix exports are read`() {
        let head = "Id,m1,m2\nStatusCode,Complete,Complete\nMessages,,\nFull label,i-1 CPU,i-2 CPU\nLabel,CPU,CPU\n"
        Export.expect(
            Export.text(head, newestFirst: true) { "2026/03/14 14:\($0.minute):00,\($0.value),\($0.other)" },
            names: ["CPU #2", "CPU #3"])
        Export.expect(
            Export.text("query,group,time,value\n") {
                "avg:cpu{*},\"env:a,host:b\",\($0.iso),\($0.value)\navg:cpu{*},host:c,\($0.iso),\($0.other)"
            }, names: ["env:a,host:b", "host:c"])
        Export.expect(
            Export.text("\"@timestamp per minute\",\"Top values of url.keyword\",\"Count of records\"\n") { row in
                let time = "\"Mar 14, 2026 @ 14:\(row.minute):00.000\""
                return "\(time),/a,\(row.value == 2500 ? "\"2,500\"" : "\(row.value)")\n\(time),/b,\(row.index)"
            }, "--decimal point", names: ["/a", "/b"])
        Export.expect(
            Export.text("itemid,clock,value,ns\n") {
                "71,\($0.epoch),\($0.value),\($0.index * 7)\n72,\($0.epoch + 13),\($0.other),5"
            }, names: ["itemid=71", "itemid=72"])
    }

    @Test func `InfluxDB's tables are merged by the names of their columns`() throws {
        let notes = "#group,false,false,true,true,false,false,true\n#datatype,string,long\n#default,_result,,,,,,\n"
        let range = "2026-03-14T14:00:00Z,2026-03-14T15:00:00Z"
        let text: String =
            Export.text(notes + ",result,table,_start,_stop,_time,_value,_field\n") {
                ",,0,\(range),\($0.iso),\($0.value),load"
            }
            + Export.text("\n" + notes + ",result,table,_field,_start,_stop,_time,_value,disk\n") {
                ",,1,free,\(range),\($0.iso),\($0.other),sda"
            }
        Export.expect(text, names: ["load", "free sda"])
        #expect(try Export.report(text).notes == [])
        Export.expect(Export.text("name,tags,time,mean\n") { "cpu,,\($0.epoch)000000000,\($0.value)" })
    }

    @Test func `series are separated under any heading`() {
        Export.expect(
            Export.text("time,status,count\n") { "\($0.time),200,\($0.value)\n\($0.time),500,\($0.index % 2)" },
            names: ["status=200", "status=500"])
        Export.expect(
            Export.text("time,state,class,value\n") {
                "\($0.time),\($0.index == 42 ? "bad" : "ok"),2xx,\($0.value)\n\($0.time),ok,5xx,\($0.other)"
            }, names: ["2xx", "5xx"])
        Export.expect(
            Export.text("") { "\($0.time),a,\($0.value)\n2026-03-14 14:\($0.minute):30,b,\($0.other)" },
            names: ["a", "b"])
        Export.expect(
            Export.text("time,zone,kind,value\n") { row in
                ["a,x,\(row.value)", "a,y,1", "b,x,2", "b,y,3"].map { "\(row.time),\($0)" }.joined(separator: "\n")
            }, names: ["a x", "a y", "b x", "b y"])
        Export.expect(Export.text("time,state,value\n") { "\($0.time),\($0.index == 42 ? "bad" : "ok"),\($0.value)" })
    }

    @Test func `series without a label are not mixed`() {
        let blocks: String = Export.text("") { "\($0.time),\($0.value)" } + Export.text("") { "\($0.time),\($0.other)" }
        Export.expect(blocks, error: "lines 1 and 49 have the same time, and the times start over")
        Export.expect(Export.text("") { "\($0.time),\($0.value)\n\($0.time),\($0.other)" }, error: "values alternate")
    }

    @Test func `a label may contain a separator, and spaces may be one`() {
        Export.expect(Export.text("group,time,value\n") { "a;b,\($0.time),\($0.value)" })
        Export.expect(Export.text("sep=,\n") { "a|b,\($0.time),\($0.value)" })
        Export.expect(Export.text("Zabbix server: CPU\n") { "\($0.time) \($0.epoch) \($0.value)" })
    }

    @Test func `a table with the times in its header has a series in each row`() {
        func row(_ name: String, _ cell: (Export.Row) -> String) -> String {
            name + "," + Export.rows.map(cell).joined(separator: ",") + "\n"
        }
        let values: String = row("web") { "\($0.value)" } + row("db") { "\($0.other)" }
        Export.expect(row("Host") { $0.time } + values, names: ["web", "db"])
        Export.expect(row("Time") { "\($0.epoch)" } + values, names: ["web", "db"])
    }

    @Test(arguments: ["5xx", "200", "95th", "0.99", "15m"])
    func `a heading may look like a number`(name: String) throws {
        Export.expect(Export.text("Time,\(name)\n") { "\($0.time),\($0.value)" }, names: [name])
        Export.expect(Export.text("ts,\(name),404\n") { "\($0.epoch),\($0.value),1" }, names: [name, "404"])
        #expect(try Export.series(Export.text("host,\(name)\n") { "a,\($0.value)" })[0].samples.count == 48)
        let alone: String = Export.text(name + "\n") { "\($0.value)" }
        #expect(try Export.series(alone, Double(name) == nil ? "" : "--header 1")[0].samples.count == 48)
    }

    @Test func `titles, units, row numbers and totals are not samples`() throws {
        let head = "Latency report\nExported,2026-03-15 09:00\nPeriod,60\n\n,Time,Latency\n,,ms\n"
        let text: String = Export.text(head) { "\($0.index),\($0.time),\($0.value)" } + ",Total,40000\n,,835\n48 rows\n"
        Export.expect(text, names: ["Latency"])
        #expect(try Export.report(text).notes == ["line 55 ('Total') is not a sample and was skipped, like 2 more"])
        Export.expect(Export.text("ts,value\n") { "\($0.epoch),\($0.value)" } + "Summe,40000\n")
    }

    @Test func `a damaged row is neither a header nor a footer`() {
        func text(replacing index: Int, with line: String) -> String {
            Export.text("time,value\n") { $0.index == index ? line : "\($0.time),\($0.value)" }
        }
        Export.expect(text(replacing: 0, with: "2026-02-30 14:00:00,800"), error: "line 2: '2026-02-30 14:00:00'")
        Export.expect(text(replacing: 0, with: "yesterday,800"), error: "line 2: 'yesterday' is not a time")
        Export.expect(text(replacing: 9, with: ",800"), error: "line 11: '' is not a time")
        Export.expect(text(replacing: 47, with: "2026-03-14 25:00:00,800"), error: "line 49:")
    }

    @Test func `a short series and an unread column are reported`() throws {
        let text: String = Export.text("time,a,b,c\n") {
            "\($0.time),\($0.value),\($0.index < 5 ? "1" : ""),\($0.index)x1"
        }
        let report: AnomalyCommand.Report = try Export.report(text)
        #expect(report.lines.last == "b: samples: 5, missing: 43, not analyzed: the warm-up takes 30 samples")
        #expect(report.notes == ["'c' has cells such as '0x1', which are not numbers, so it is not analyzed"])
    }

    @Test func `the width of a table is bounded`() {
        let cells = String(repeating: ",1", count: MetricTable.maxColumns)
        Export.expect("1" + cells, error: "more than 10000 columns")
    }
}
