import { readFileSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { defaultInterface, isLinkLocal } from '../machine/network-facts.ts'

/**
 * Returns the address that programs on other machines use to reach this one. Prefers IPv4, then the default route's
 * interface. Undefined if there is only loopback. Not cached, because addresses change.
 */
export function firstUserAddress(): string | undefined {
  const outside = defaultInterface(routes())
  const found = Object.entries(networkInterfaces()).flatMap(([name, list]) =>
    (list ?? [])
      .filter(({ internal, address }) => !internal && !isLinkLocal(address))
      .map(({ address, family }) => ({
        address,
        rank: (family === 'IPv4' ? 0 : 2) + (name === outside ? 0 : 1),
      })),
  )
  return found.toSorted((left, right) => left.rank - right.rank)[0]?.address
}

/** Reads synchronously, which is faster for a small file in /proc. */
function routes(): string {
  try {
    return readFileSync('/proc/net/route', 'utf8')
  } catch {
    return ''
  }
}
