import ApusDevice
import ApusResilience
import Foundation

/// A vehicle that warns its driver of a gap that is too short. Its sensors are made up.
@main
struct Vehicle {
    static func main() async {
        let words = CommandLine.arguments
        do {
            guard words.count == 4 else { throw EdgeError(.invalid, "usage: vehicle NODE CREDENTIAL FOLDER") }
            try await drive(node: words[1], key: words[2], folder: words[3])
        } catch {
            try? FileHandle.standardError.write(contentsOf: Data("\(error)\n".utf8))
            exit(1)
        }
    }

    static func drive(node: String, key: String, folder: String) async throws {
        // sample
        let device = try EdgeDevice(nodes: [node], credential: EdgeCredential(contentsOf: key), folder: folder)
        try await device.running {
            if let limit = try? await device.read("speed-limit"), let value = limit.value {
                print("speed limit \(String(decoding: value, as: UTF8.self)), from the \(limit.tier), \(limit.age) old")
            }
            for second in 1...300 {
                let (speed, gap) = (Float.random(in: 0...40), Float.random(in: 2...200))
                // The nearest tier that has a model makes the prediction. Without any model, the call throws.
                if let judgement = try? await device.judge([speed, gap]), judgement.isAlarm {
                    print("\(second) s: alarm, by model \(judgement.version) on the \(judgement.tier)")
                }
                // The actual outcome trains the next model, and evaluates the canary model.
                let hadToBrake = speed + speed * speed / 14 > gap
                try await device.report(.outcome(EdgeSample([speed, gap], isAlarm: hadToBrake)))
            }
            // Reports that are not sent by then stay on disk for the next drive.
            try? await Deadline.within(.seconds(3)) { try await device.flush() }
            print("\(device.status.queued) reports wait")
        }
        // end
    }
}
