import { hostname as kernelHostname } from 'node:os'
import type { TreeReader } from './small-file.ts'

/** Short and full name of a machine. */
export interface HostName {
  readonly hostname: string
  /** Equals `hostname` when no domain is known. */
  readonly fqdn: string
}

const FALLBACK = 'localhost'

/**
 * Reads the name of the running machine, or of a tree from its files. The domain comes from `/etc/hosts`; DNS is
 * avoided because it can take seconds to fail during boot.
 */
export async function readHostName(reader: TreeReader, root: string): Promise<HostName> {
  const [own, hosts] = await Promise.all([reader.read('/etc/hostname'), reader.read('/etc/hosts')])
  const full = (root === '/' ? kernelHostname() : firstToken(own)) || FALLBACK
  const hostname = full.split('.')[0] || FALLBACK
  return { hostname, fqdn: full.includes('.') ? full : (qualifiedName(hosts ?? '', hostname) ?? hostname) }
}

/** Name with a domain that a hosts file gives to a short name. */
function qualifiedName(hosts: string, hostname: string): string | undefined {
  for (const line of hosts.split('\n')) {
    const names = (line.split('#')[0] ?? '').trim().split(/\s+/).slice(1)
    const found = names.find((name) => name.toLowerCase().startsWith(`${hostname.toLowerCase()}.`))
    if (found !== undefined) return found
  }
  return undefined
}

function firstToken(text: string | undefined): string {
  const line = (text ?? '').split('\n').find((candidate) => !/^\s*(#|$)/.test(candidate))
  return line?.trim().split(/\s/)[0] ?? ''
}
