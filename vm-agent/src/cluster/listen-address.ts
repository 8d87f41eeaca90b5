import { isIP } from 'node:net'
import { hostPort } from '@muster/protocol/network/addresses.ts'
import type { FieldDecoder } from '@muster/runtime/config/config.ts'

/** A local listen address. */
export interface ListenAddress {
  readonly host: string
  readonly port: number
}

/** The address of the DNS server. */
export interface DnsAddress extends ListenAddress {
  /** Whether the agent chose it, and so also points the machine's resolver to it. @default false */
  readonly isAutomatic?: boolean
}

/** Default DNS listen address: a loopback address that no common resolver uses. */
export const DEFAULT_DNS: ListenAddress = { host: '127.53.53.53', port: 53 }

/** Decodes `off` or a loopback address with a port, such as `127.0.0.1:9100` or `[::1]:9100`. */
export const loopbackAddress: FieldDecoder<ListenAddress | 'off'> = (value) => {
  if (value === 'off') return { value }
  const [, bracketed, plain, port] = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(value) ?? []
  const host = bracketed ?? plain ?? ''
  const isLoopback = isIP(host) === 4 ? host.startsWith('127.') : host === '::1'
  if (!isLoopback || Number(port) > 65_535) {
    return { problem: 'must be off, or a loopback address with a port, such as 127.0.0.1:9100' }
  }
  return { value: { host, port: Number(port) } }
}

/** Like `loopbackAddress`, but also accepts `auto`; see `chooseDnsAddress`. */
export const dnsAddress: FieldDecoder<ListenAddress | 'auto' | 'off'> = (value) =>
  value === 'auto' ? { value } : loopbackAddress(value)

/**
 * Resolves the DNS listen address. `auto` means `DEFAULT_DNS` when running as root on `/`, and off otherwise, because
 * port 53 is privileged and can be bound only once per host.
 */
export function chooseDnsAddress(
  setting: ListenAddress | 'auto' | 'off',
  machine: { readonly root: string; readonly isPrivileged: boolean },
): DnsAddress | undefined {
  if (setting === 'auto')
    return machine.root === '/' && machine.isPrivileged ? { ...DEFAULT_DNS, isAutomatic: true } : undefined
  return setting === 'off' ? undefined : setting
}

/** Formats `host:port`, with brackets around an IPv6 address. */
export function formatListenAddress({ host, port }: ListenAddress): string {
  return hostPort(host, port)
}
