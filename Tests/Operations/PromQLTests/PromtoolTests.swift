import ApusPrimitives
import ApusPromQL
import TestSupport
import TestTiers
import Testing

@Suite struct PromtoolTests {
    private static let written = #"""
        gauge ¦ {__name__=~"gauge|info", job!~"d.*"} ¦ gauge{code=""} ¦ gauge{job="api",} ¦ {job="db", le=""} ¦ none
        gauge offset 5m ¦ gauge offset -1m ¦ gauge @ 300.5 ¦ gauge @ end() offset 1m ¦ gauge offset 1m @ start()
        1 + 2 * 3 ¦ -2 ^ 2 ¦ 2 ^ 3 ^ 2 ¦ 2 ^ -1 * 4 ¦ 1 - 2 - 3 ¦ -7 % 3 ¦ 1 / 0 ¦ 0 / 0 ¦ 1 < bool 2 ¦ - - 1 ¦ +gauge
        0x1F ¦ 010 ¦ 019 ¦ 1e3 ¦ 1.5E-3 ¦ .5 ¦ 5. ¦ -Inf ¦ nan ¦ pi() ¦ time() ¦ 1 atan2 2 ¦ gauge # comment
        -gauge ¦ gauge > 3 ¦ 3 > gauge ¦ gauge > bool 3 ¦ 2 ^ gauge ¦ gauge % 3 ¦ odd ^ odd ¦ odd == odd ¦ odd != odd
        gauge atan2 2 ¦ gauge atan2 odd ¦ gauge + odd ¦ gauge > odd ¦ gauge > on (job, instance) odd ¦ gauge + total
        gauge > on (job, instance, __name__) gauge offset 1m ¦ gauge < ignoring (instance) group_left info
        total / ignoring (code) gauge ¦ total / ignoring (code) group_left gauge ¦ gauge + on (job) odd
        gauge < ignoring (code) group_right total ¦ info * on (job) group_right (team) gauge
        total > on (job) group_left (code) info ¦ gauge * on (job) group_left (instance) info ¦ none + on () gauge
        gauge and odd > 1 ¦ gauge or odd ¦ gauge or total ¦ gauge unless on (job) info{job="db"} ¦ none or vector(1)
        gauge > 3 or odd and info ¦ gauge AND ON (job) info ¦ {__name__=~"gauge|odd"} + 1 ¦ -{__name__=~"gauge|odd"}
        sum(total) ¦ SUM BY (job) (total) ¦ sum(total) without (code,) ¦ avg by (job) (gauge) ¦ avg(odd) ¦ min(odd)
        max by (job) (odd) ¦ count by (__name__) ({job="api"}) ¦ group without () (gauge) ¦ stddev(gauge) ¦ sum(none)
        stdvar by (job) (total) ¦ quantile(0.9, total) ¦ quantile(2, total) ¦ quantile(-1, total) ¦ quantile(NaN, total)
        quantile(0.5, odd) ¦ sum(topk(3, total)) ¦ sum by (job) (bottomk by (job) (2, total)) ¦ topk(0, total)
        topk(99, odd) ¦ sum(topk(2, odd)) ¦ sum(bottomk(2.9, odd)) ¦ topk(NaN, odd) ¦ topk(1, sum by (job) (rate(total[9m])))
        count_values("v", odd) ¦ count_values by (job) ("v", gauge / 3) ¦ count_values without (instance) ("job", odd)
        count_values("v", gauge * 1e30) ¦ count_values("v", gauge / 1e9) ¦ count_values("", gauge)
        rate(total[1m]) ¦ rate(total[20s]) ¦ increase(total[10m] offset 2m) ¦ rate(total[5m] @ 600) ¦ delta(gauge[2m])
        sum by (job) (rate(total{code=~"5.."}[5m])) / sum by (job) (rate(total[5m])) ¦ rate({__name__=~"gauge|odd"}[5m])
        predict_linear(gauge[5m] offset 2m, 60) ¦ predict_linear(gauge[5m] @ 500, 60) ¦ deriv(info[5m]) ¦ deriv(odd[1m])
        holt_winters(gauge[5m], 0.5, 0.1) ¦ holt_winters(total[30m], 1, 0.1) ¦ stdvar_over_time(odd[1m])
        avg_over_time(odd[1m]) ¦ sum_over_time(odd[1m]) ¦ quantile_over_time(0.5, odd[2m]) ¦ changes(odd[5m])
        max_over_time(rate(total[1m])[10m:30s]) ¦ sum_over_time(gauge[5m:] @ 700) ¦ count_over_time(vector(1)[1h:7s])
        min_over_time(max_over_time(gauge[2m:10s])[6m:1m] offset 1m) ¦ rate(sum(total)[5m:20s]) ¦ last_over_time(gauge[1s:1h])
        sum_over_time(gauge offset 1m [5m:1m]) ¦ sum_over_time((gauge @ end())[5m:1m]) ¦ rate((total[5m]))
        histogram_quantile(0.5, time_bucket) ¦ histogram_quantile(0.99, sum by (le) (rate(time_bucket[5m])))
        histogram_quantile(0, time_bucket) ¦ histogram_quantile(1, time_bucket) ¦ histogram_quantile(1.5, time_bucket)
        histogram_quantile(0.5, time_bucket{le!="+Inf"}) ¦ histogram_quantile(0.5, gauge) ¦ histogram_quantile(0.1, time_bucket * 0)
        absent(none) ¦ absent(gauge) ¦ absent(none{a="1", b=~"2", c="3", c="4"}) ¦ absent(sum(none{a="1"})) ¦ absent((none{a="1"}))
        absent_over_time(none{a="1"}[5m]) ¦ absent_over_time(gauge{job="db"}[10s]) ¦ absent_over_time(none{a="1"}[5m:])
        label_replace(gauge, "host", "$1", "instance", "(.*):.*") ¦ label_replace(gauge, "job", "", "job", "api")
        label_replace(gauge, "x", "${h}y$2 $$ $1x $", "instance", "(?P<h>a|b):(\\d)") ¦ label_replace(gauge, "x", "y", "none", "")
        label_replace(gauge, "instance", "x", "job", ".*") ¦ label_replace(gauge, "x", "y", "job", "(") ¦ label_replace(gauge, "", "", "", "")
        label_join(gauge, "x", "-", "job", "none", "instance") ¦ label_join(gauge, "job", "-") ¦ label_join(info, "__name__", "_", "job")
        label_replace(info, "x", 'a\'\x41\101\u00e9', "", "") ¦ gauge{instance=~`a:\d`} ¦ gauge{job=~"(?i)API"} ¦ gauge{job=~"ap"}
        round(gauge) ¦ round(gauge, 0.3) ¦ round(gauge, 5) ¦ clamp(odd, 0, 2) ¦ clamp(gauge, 2, 0) ¦ clamp_min(odd, NaN) ¦ clamp_max(odd, 1)
        exp(gauge) ¦ ln(gauge) ¦ log2(gauge) ¦ log10(odd) ¦ sin(gauge) ¦ cos(gauge) ¦ tan(gauge) ¦ asin(gauge / 20) ¦ acos(odd)
        atan(odd) ¦ sinh(gauge) ¦ cosh(gauge) ¦ tanh(odd) ¦ asinh(gauge) ¦ acosh(gauge) ¦ atanh(gauge / 20) ¦ deg(gauge) ¦ rad(gauge)
        minute() ¦ hour() ¦ year(gauge * 1e8) ¦ month(gauge * 1e8) ¦ day_of_month(gauge * 1e8) ¦ day_of_week(gauge * 1e8)
        day_of_year(gauge * 1e8) ¦ days_in_month(gauge * 1e8) ¦ hour(gauge * 1e8) ¦ minute(gauge * 1e8) ¦ days_in_month(vector(951782400))
        timestamp(gauge) ¦ timestamp(gauge offset 2m) ¦ timestamp(-gauge) ¦ timestamp(gauge @ 400) ¦ scalar(gauge) ¦ scalar(sum(gauge))
        sort(odd) ¦ sort_desc(gauge) ¦ vector(time()) ¦ sum ¦ offset ¦ a:b:c ¦ gauge[5m] ¦ "text"
        {} ¦ {a=~".*"} ¦ gauge{__name__="a"} ¦ gauge{a=b} ¦ gauge{a="b" c="d"} ¦ gauge{a=~"\d"} ¦ rate(total) ¦ abs(1)
        rate(total[0s]) ¦ rate(total[1.5m]) ¦ rate(total[1s1m]) ¦ sum(total)[5m] ¦ sum(total) offset 1m ¦ (gauge) offset 1m ¦ 1 > 2 ¦ 1 and 2
        gauge + bool odd ¦ gauge offset 1m offset 1m ¦ rate(total offset 1m[5m]) ¦ gauge and on (job) group_left odd ¦ 1 + on (a) gauge
        gauge * on (job) group_left (job) info ¦ sum() ¦ topk(total) ¦ sum(total,) ¦ abs(gauge, 1) ¦ Abs(gauge) ¦ gauge = 1 ¦ (gauge ¦ on
        """#.split { $0 == "¦" || $0 == "\n" }.map(String.init)

    @Test(.tags(.system), arguments: Search.seeds(1, of: 1...20))
    func `written queries give what promtool gives, or fail as they do there`(seed: UInt64) async throws {
        let cases = [420_000, 905_500, 1_900_000].flatMap { time in Self.written.map { (query: $0, time: Int64(time)) }
        }
        #expect(try await Oracle(seed: seed).compare(cases, tolerance: 1e-12) > cases.count / 2)
    }

    @Test(.tags(.system), arguments: Search.seeds(2, of: 1...200))
    func `random queries give the same bits as in promtool`(seed: UInt64) async throws {
        var maker = RandomQuery(random: SeededRandom(seed: seed))
        let cases = (0..<300).map {
            (query: maker.vector(depth: 1 + $0 % 3), time: Int64.random(in: 0...200, using: &maker.random) * 10_000)
        }
        #expect(try await Oracle(seed: seed).compare(cases, tolerance: 0) > cases.count / 2)
    }

    @Test(arguments: Search.seeds(1, of: 1...50))
    func `a range query is an instant query at each step`(seed: UInt64) throws {
        var maker = RandomQuery(random: SeededRandom(seed: seed))
        let (source, engine) = (MemorySeries(Oracle(seed: seed).series), QueryEngine())
        for _ in 0..<60 {
            let query = try Query(maker.vector(depth: 2))
            guard let whole = try? engine.range(query, from: 0, to: 2_000_000, stepMilliseconds: 330_000, in: source)
            else { continue }
            for time in stride(from: Int64(0), through: 2_000_000, by: 330_000) {
                let instant = try #require(try engine.instant(query, at: time, in: source).samples)
                let column = whole.flatMap { series in
                    series.samples.filter { $0.time == time }.map { "\(series.labels) \($0.value)" }
                }
                #expect(column.sorted() == instant.map { "\($0.labels) \($0.value)" }.sorted(), "\(query) at \(time)")
            }
        }
    }
}
