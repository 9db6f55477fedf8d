import ApusCoordination
import ArgumentParser

/// The flag that puts the shop into the mesh.
struct MeshOptions: ParsableArguments {
    @Flag(
        help: ArgumentHelp(
            "Services call each other by mutual TLS, and only the order service may call the payment service.",
            discussion: "The keys and the policy are in mesh/ of the data folder. Environment: SHOP_MESH=1."))
    var mesh = false
}

extension RunSettings {
    /// - Throws: `ValidationError`.
    mutating func readMesh(_ flag: Bool, _ environment: [String: String]) throws {
        guard let (text, name) = Self.pick(flag ? "1" : nil, "--mesh", environment, "SHOP_MESH") else { return }
        guard case .bool(let isOn)? = SettingValue(text, like: false) else {
            throw ValidationError("\(name): '\(text)' is neither 1 (in the mesh) nor 0")
        }
        isInMesh = isOn
    }
}
