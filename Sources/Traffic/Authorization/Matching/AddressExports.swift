package import ApusPrimitives

// The released API has this name in this module.
package typealias AddressBlock = ApusPrimitives.AddressBlock
