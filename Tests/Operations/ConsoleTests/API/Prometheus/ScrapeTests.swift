import ApusPromQL
import ApusTelemetryStore
import Foundation
import TestSupport
import Testing

@testable import ApusConsole

/// `RealPrometheusTests` compares the scraped series with those of Prometheus.
struct ScrapeTests {
    @Test func `redirects are followed, and the token stays with its origin`() async throws {
        try await ScrapeBench.targets.serving(ports: 2) { ports in
            let (bench, base) = (try ScrapeBench(), "http://127.0.0.1:\(ports[0])")
            let file: String = bench.folder.file("secret")
            try "abc\n".write(toFile: file, atomically: false, encoding: .utf8)
            try await bench.scrape("same=\(base)/redirect?/authorization") { $0.tokenFile = file }
            try await bench.scrape("other=\(base)/redirect?http://127.0.0.1:\(ports[1])/authorization") {
                $0.tokenFile = file
            }
            let expected: [String] = [
                #"seen{authorization="Bearer abc", job="same"} 1.0"#, #"seen{authorization="none", job="other"} 1.0"#,
            ]
            #expect(try bench.query("seen") == expected)
            #expect(try await bench.scrape("loop=\(base)/loop")?.contains("more than 10 times") == true)
            #expect(try await bench.scrape("ftp=\(base)/redirect?ftp://127.0.0.1/")?.contains("not http") == true)
            #expect(try bench.query("count(up == 0)") == ["{} 2.0"])
        }
    }

    @Test func `a series ends when it vanishes or the scrape fails, unless it has a timestamp`() async throws {
        try await ScrapeBench.targets.serving(ports: 2) { ports in
            let (bench, base) = (try ScrapeBench(), "127.0.0.1:\(ports[0])")
            let file: String = bench.folder.file("secret")
            try "abc".write(toFile: file, atomically: false, encoding: .utf8)
            func scrape() async throws {
                try await bench.scrape("a=\(base)") {
                    $0.tokenFile = file
                    $0.honorsLabels = true
                }
            }
            try await scrape()
            #expect(try bench.query("scrape_series_added - scrape_samples_scraped") == [#"{job="a"} 0.0"#])
            try await bench.scrape("end=127.0.0.1:\(ports[1])/end")
            try await scrape()
            #expect(try bench.query("fleeting or scrape_series_added > 0") == [])
            #expect(try bench.query("sum by (job) (sold_total)") == [#"{job="own"} 3.0"#])
            try FileManager.default.removeItem(atPath: file)
            try await scrape()
            #expect(try bench.query("{__name__=~'sold_total|size_.*|stamped'}") == [#"stamped{job="a"} 7.0"#])
            try await bench.scrape("b=\(base)") { $0.honorsTimestamps = false }
            #expect(try bench.query("timestamp(stamped{job='b'}) - time()") == [#"{job="b"} 0.0"#])
            #expect(bench.store.statistics.dropped.isEmpty)
        }
    }

    @Test func `le and quantile are spelled as in Prometheus, and their old spelling still matches`() async throws {
        try await ScrapeBench.targets.serving(ports: 2) { ports in
            let (old, new) = (try ScrapeBench(), try ScrapeBench(version: .v3))
            for bench in [old, new] {
                try await bench.scrape("a=127.0.0.1:\(ports[0])")
                for bound in ["='1'", "='1.0'", "=~'1|7'"] {
                    #expect(try bench.query("size_bucket{le\(bound)}") == [#"size_bucket{job="a", le="1.0"} 1.0"#])
                }
                #expect(try bench.query("count(size_bucket{le!='1000000'})") == ["{} 3.0"])
                #expect(try bench.query("sum(partial_bucket{le='2'})") == ["{} 1.0"])
            }
            #expect(try old.query("size_bucket{le='5'}") == [#"size_bucket{job="a", le="5"} 3.0"#])
            #expect(try new.query("size_bucket{le='5'}") == [#"size_bucket{job="a", le="5.0"} 3.0"#])
            #expect(try new.query("wait_seconds{quantile='1'}") == [#"wait_seconds{job="a", quantile="1.0"} nan"#])
        }
    }

    @Test func `quoted names are read, and a wrong line is named`() throws {
        func read(_ text: String, isOpenMetrics: Bool = false) throws -> PrometheusText {
            try PrometheusText(Array(text.utf8), isOpenMetrics: isOpenMetrics)
        }
        let page = try read("# TYPE \"a.b\" gauge\n\n" + #"{"a.b","c.d"="x\\y\n\"",e = "}" ,} -Inf 12"#)
        #expect(page.lines.map(\.labels) == [["__name__": "a.b", "c.d": "x\\y\n\"", "e": "}"]])
        #expect(page.lines[0].value == -.infinity && page.lines[0].time == 12 && page.metadata["a.b"]?.type == "gauge")
        for wrong in ["<html>", "a", "a{b=\"c", "a{b=c} 1", "a 1 b", "a{", "{b} 1", #"a{b="",b=""} 1"#, "a 1 # {} 1"] {
            let error = #expect(throws: ConsoleError.self) { try read("ok 1\r\n\(wrong)") }
            #expect(error?.description.hasPrefix("line 2 ") == true)
        }
        #expect(throws: ConsoleError.self) { try read("truncated 1\n", isOpenMetrics: true) }
    }
}
