import ApusApp
import ApusChannels
import ApusHTTP
import ApusPrimitives
import ApusSecurity
import ApusText

struct BenchRun: Sendable {
    private struct Product: Decodable {
        let available: Int64
    }

    /// This many sign-ups keep a shop's password hashing busy, but do not overflow its queue.
    private static let maxConcurrentSignUps = 16
    private static let browseInterval = Duration.milliseconds(50)

    let plan: BenchPlan
    let client: BenchClient
    /// Lists products on its own connections and thread, so that the buyers' work does not distort its latencies.
    let browser: BenchClient
    let admin: BenchOperator?
    private let products: [String]
    private let tally = BenchTally()
    private let visits = Locked(0)
    private let time = TimeSource.continuous

    init(plan: BenchPlan, client: BenchClient, browser: BenchClient, admin: BenchOperator?) {
        (self.plan, self.client, self.browser, self.admin, products) = (plan, client, browser, admin, plan.products)
    }

    func report() async throws -> BenchReport {
        for product in products {
            do {
                _ = try await client.send("GET", "/products/\(product)").decode(
                    Product.self, of: "the product \(product)")
            } catch {
                throw error as? AppError ?? AppError("cannot reach the shop: \(ErrorText.describe(error))")
            }
            try await admin?.restock(
                product, available: plan.scenario == .flashSale ? plan.pieces : BenchPlan.maxStock)
        }
        let (units, buyers) = (try await available(), try await signUp())
        StandardStream.error.print("\(buyers.count) buyers are logged in.")
        let start = time.now()
        let window =
            plan.scenario == .flashSale
            ? start ..< .distantFuture : start + .seconds(plan.ramp)..<start + .seconds(plan.ramp + plan.seconds)
        tally.measure(window)
        try await withThrowingDiscardingTaskGroup { beside in
            beside.addTask { await showProgress(since: start) }
            if plan.scenario != .boutique, !plan.noBrowsing {
                beside.addTask(executorPreference: LoopExecutor(browser.loop)) { await browse() }
            }
            try await withThrowingDiscardingTaskGroup { crowd in
                for buyer in buyers {
                    crowd.addTask { try await shop(as: buyer, from: start, until: window.upperBound) }
                }
            }
            beside.cancelAll()
        }
        let isSale = plan.scenario == .flashSale
        var report = BenchReport(plan, tally.state, seconds: isSale ? (time.now() - start).seconds : plan.seconds)
        if isSale { report.checkSale(of: units, left: try await available(), ends: tally.state.ends) }
        report.add(try await admin?.audit())
        return report
    }

    private func available() async throws -> Int64 {
        let path = "/products/\(products[0])"
        return try await client.retrying(path) { try await client.send("GET", path) }.decode(
            Product.self, of: path
        ).available
    }

    private func signUp() async throws -> [BenchBuyer] {
        var random = SecureRandom()
        let id = ULID(unixMilliseconds: UInt64(WallClock.system.milliseconds), using: &random)
        let (run, buyers) = (id.description.lowercased(), Locked([BenchBuyer]()))
        try await withWaitGroup(atMost: Self.maxConcurrentSignUps) { group in
            for number in 0..<plan.buyers {
                if number > 0, number % 1_000 == 0 {
                    StandardStream.error.print("Signing up: \(number) of \(plan.buyers)")
                }
                try await group.go {
                    let buyer = try await BenchBuyer(number, of: run, client: client, tally: tally)
                    buyers.withLock { $0.append(buyer) }
                }
            }
        }
        return buyers.withLock { $0 }
    }

    private func shop(as buyer: BenchBuyer, from start: MonotonicTime, until end: MonotonicTime) async throws {
        var buyer = buyer
        guard plan.scenario != .flashSale else {
            let due = start + .seconds(plan.rate.map { plan.arrival(buyer.number, at: $0) } ?? 0)
            try await time.sleep(until: due)
            try await buyer.add(1, of: products[0], due: due)
            return try await buyer.order(with: plan.card(ofBuyer: buyer.number), due: due)
        }
        var due = start + .seconds(plan.ramp * Double(buyer.number) / Double(plan.buyers))
        while true {
            let visit = visits.withLock { visits in
                defer { visits += 1 }
                return visits
            }
            if let rate = plan.rate { due = start + .seconds(plan.arrival(visit, at: rate)) }
            guard due < end else { return }
            guard time.now() < end else {
                guard plan.rate != nil else { return }
                tally.count { $0.missed += 1 }
                continue
            }
            if due > time.now() { try await time.sleep(until: due) }
            if plan.scenario == .boutique {
                try await visitBoutique(as: &buyer, due: due)
            } else {
                try await buyer.add(1, of: products[visit % products.count], due: due)
                try await buyer.order(with: .approves, due: due)
            }
            due = time.now() + .seconds(plan.scenario == .boutique ? Double.random(in: 1...10) : 0)
        }
    }

    /// Uses the weights of Online Boutique's load generator: home 1, set currency 2, product 10, add to cart 2, view
    /// cart 3, checkout 1. The shop has one currency, so both "home" and "set currency" list the products.
    private func visitBoutique(as buyer: inout BenchBuyer, due: MonotonicTime) async throws {
        let (product, task) = (products.randomElement() ?? "", Int.random(in: 0..<19))
        try await buyer.browse(task < 3 ? "/products" : task < 6 ? "/cart" : "/products/\(product)", due: due)
        if task >= 16 { try await buyer.add(.random(in: 1...10), of: product, due: due) }
        if task == 18 { try await buyer.order(with: .approves, due: due) }
    }

    /// Requests the product list at a constant rate.
    private func browse() async {
        var due = time.now()
        await withDiscardingTaskGroup { requests in
            while (try? await time.sleep(until: due)) != nil, !Task.isCancelled {
                requests.addTask { [due] in
                    if (try? await browser.retrying("browse") { try await browser.send("GET", "/products") })
                        != nil
                    {
                        tally.record(.browse, since: due)
                    }
                }
                due = due + Self.browseInterval
            }
        }
    }

    private func showProgress(since start: MonotonicTime) async {
        var last = BenchTally.Counts()
        for second in 1... {
            guard (try? await time.sleep(until: start + .seconds(second))) != nil else { return }
            let now = tally.state.counts
            StandardStream.error.print(
                "\(second) s: \(now.requests - last.requests) requests, \(now.accepted - last.accepted) orders accepted, "
                    + "\(now.confirmed - last.confirmed) confirmed, \(now.cancelled - last.cancelled) cancelled, "
                    + "\(now.refused - last.refused) rejected; \(now.accepted - now.confirmed - now.cancelled) open")
            last = now
        }
    }
}
