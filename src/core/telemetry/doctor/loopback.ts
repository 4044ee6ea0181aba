/**
 * Returns whether an address is a loopback address, which every host resolves to itself.
 * @param address An address, with or without a URL scheme.
 */
export function isOnLoopback(address: string): boolean {
  return /^(?:\w+:\/\/)?(?:127\.|\[?::1\b|\[?::ffff:127\.|localhost(?:[:/]|$))/.test(address)
}
