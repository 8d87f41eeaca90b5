/** Whether a URL points to a loopback address. */
export function isLocalAddress(address: string): boolean {
  return /^(localhost|127\.\d+\.\d+\.\d+|\[::1\])$/.test(new URL(address).hostname)
}
