import { printable } from '@muster/protocol/encoding/printable.ts'
import { isWaitNotice } from '@muster/protocol/wire/clusters/bastion.ts'

/** Where and why a chain of ssh connections has failed. */
export interface SshFailure {
  /** How many hops before the destination: 0 is the destination itself, and 1 the host that leads to it. */
  readonly hopsBefore: number
  /** The last message of that hop. */
  readonly reason: string
}

/** What each ssh adds when its proxy has ended. A proxy has no address, hence the placeholders. */
const PROXY_ENDED = /^Connection (closed|reset) by UNKNOWN port 65535/
/** All that OpenSSH 8.2 and older say instead, also without a proxy. */
const NO_GREETING = /^(kex|ssh)_exchange_identification:/
const NOISE = /^(stdio forwarding failed|rsync|Warning: Permanently added|Killed by signal|\*\* |$)/
const PROXY_SILENT = 'Connection to UNKNOWN port 65535 timed out'
/** The `reason` if no hop has given one. */
export const NO_REASON = 'the connection was closed'
const MAX_REASON_CHARS = 300

/** Finds the hop that has failed, in the standard error of an ssh that has exited with 255. It needs `LogLevel INFO`. */
export function parseSshFailure(errors: string): SshFailure {
  const lines = errors.split(/\r?\n/).filter((line) => !NOISE.test(line) && !isWaitNotice(line))
  const namesPeers = /^Connection (closed|reset) by \S+ port /m.test(errors)
  const ended = lines.filter((line) => (namesPeers ? PROXY_ENDED : NO_GREETING).test(line)).length
  const reason = lines
    .findLast((line) => !PROXY_ENDED.test(line) && !NO_GREETING.test(line))
    ?.replace(PROXY_SILENT, 'no response from it, or from the jump host or proxy in front of it')
  // A proxy that has nothing to say, or only that it cannot connect, has worked. The next hop has not.
  const isNextHop = reason === undefined || reason.includes('open failed: connect failed')
  return {
    hopsBefore: Math.max(0, ended - Number(isNextHop)),
    reason: printable(reason?.replace(/^(ssh|channel \d+: open failed): /, '') ?? NO_REASON).slice(0, MAX_REASON_CHARS),
  }
}

/** Advice for a server that has accepted a connection and dropped it at once, as sshd does beyond `PerSourceMaxStartups`. */
export function crowdedAddressHint(errors: string): string {
  return /exchange_identification|Connection (closed|reset) by (?!UNKNOWN)\S+ port/.test(errors)
    ? " Somebody who shares your address may also be blocking logins: try another network, such as a phone's hotspot."
    : ''
}

/** Finds the gateway's message that a login waits for its cluster, in the errors of ssh. */
export function findWakeNotice(errors: string): string | undefined {
  const line = errors.split(/\r?\n/).find(isWaitNotice)
  return line && printable(line)
}
