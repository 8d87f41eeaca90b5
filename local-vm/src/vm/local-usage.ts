import { basename } from 'node:path'
import { shorten } from '@muster/protocol/encoding/printable.ts'
import { linkOf, MAX_USAGE_TEXT, type UsageEntry } from '@muster/protocol/wire/machines/usage.ts'
import type { PortForward, VmRecord } from './vm-folder.ts'

// A context's `[usage]` is written for a machine in a cloud. This module recognizes its common forms, so that Muster can
// do for a local VM what they describe. No text from it is ever run.

const ADDRESS = String.raw`(?:10\.0\.2\.15|ADDRESS)`
const ACCOUNT = `([A-Za-z_][\\w.-]{0,31})@${ADDRESS}`
const PATH = String.raw`/[\w./-]{1,100}`
const LOGIN = new RegExp(`^ssh ${ACCOUNT}$`)
const TUNNEL = new RegExp(String.raw`^ssh -N -L (\d{1,5}):((?:127\.0\.0\.1|localhost):\d{1,5}|${PATH}) ${ACCOUNT}$`)
const TOKEN = new RegExp(`^ssh ${ACCOUNT} cat (${PATH}/token)$`)
const WEB_SERVER = new RegExp(String.raw`^(https?)://${ADDRESS}(?::(\d{1,5}))?(?=/|$)`)
const ANY_ACCOUNT = new RegExp(`(?<= )${ACCOUNT}\\b`, 'g')
const FIRST_USER_PORT = 1024
const LAST_PORT = 65_535

/** What a context's usage needs from this computer. */
export interface UsageNeeds {
  /** The account to log in to, which may not exist. */
  readonly user: string | undefined
  /** With the preferred port of each. */
  readonly ports: readonly PortForward[]
  /** The file in the VM that has the token for its web page. */
  readonly tokenFile: string | undefined
}

/** Finds the account, the tunnels and the token in usage entries. */
export function readUsage(usage: readonly UsageEntry[]): UsageNeeds {
  const texts = usage.map(({ text }) => text)
  const ports = new Map(texts.flatMap((text) => forwardIn(text) ?? []).map((port) => [port.target, port]))
  return {
    user: texts.flatMap((text) => [...text.matchAll(ANY_ACCOUNT)])[0]?.[1],
    ports: [...ports.values()].map(({ hostPort, target }) => ({
      // 80 becomes 8080, and 443 becomes 8443.
      hostPort: hostPort < FIRST_USER_PORT ? hostPort + 8000 : hostPort,
      target,
    })),
    tokenFile: texts.flatMap((text) => TOKEN.exec(text)?.[2] ?? [])[0],
  }
}

function forwardIn(text: string): PortForward | undefined {
  const [, scheme, webPort = scheme === 'https' ? '443' : '80'] = WEB_SERVER.exec(text) ?? []
  const [, port, target] = TUNNEL.exec(text) ?? (scheme === undefined ? [] : ['', webPort, `10.0.2.15:${webPort}`])
  if (target === undefined) return undefined
  const numbers = [port, ...target.split(':').slice(1)].map(Number)
  return numbers.every((one) => one >= 1 && one <= LAST_PORT) ? { hostPort: Number(port), target } : undefined
}

/** Where a shared folder appears in the VM. */
export function mountPointOf(folder: string): string {
  return `/mnt/${basename(folder)}`
}

type Reachable = Pick<VmRecord, 'name' | 'user' | 'usage' | 'usagePorts' | 'ports' | 'folders'>

/** How to use a VM from this computer, while its ports and folders are connected. */
export function localUsage(record: Reachable): readonly UsageEntry[] {
  const { name, user, usage, usagePorts, ports, folders } = record
  const hostPortOf = (forward: PortForward | undefined) =>
    usagePorts.find(({ target }) => target === forward?.target)?.hostPort
  const tunnels = usage.flatMap(({ text }) => (TUNNEL.test(text) && forwardIn(text)) || [])
  const translate = (text: string) =>
    text
      .replace(/\b(?:localhost|127\.0\.0\.1):(\d+)/g, (written, port: string) => {
        const actual = hostPortOf(tunnels.find(({ hostPort }) => hostPort === Number(port)))
        return actual === undefined ? written : `127.0.0.1:${actual}`
      })
      .replace(WEB_SERVER, (written, scheme: string) => {
        const actual = hostPortOf(forwardIn(text))
        return actual === undefined ? written : `${scheme}://127.0.0.1:${actual}`
      })
      .replace(ANY_ACCOUNT, (_, account: string) => (account === user ? name : `${account}@${name}`))
  return [
    { label: `Log in as ${user}`, text: `ssh ${name}` },
    ...usage
      .filter(({ text }) => !LOGIN.test(text) && !TUNNEL.test(text))
      .map(({ label, text }) => ({ label, text: shorten(translate(text), MAX_USAGE_TEXT) })),
    ...folders.map((folder) => ({ label: `Your folder ${basename(folder)}, in the VM`, text: mountPointOf(folder) })),
    ...ports.map(({ hostPort, target }) => ({
      label: `Port ${target.split(':').at(-1)} of the VM`,
      text: `127.0.0.1:${hostPort}`,
    })),
  ]
}

/** The first web page that the VM itself serves. A link to anywhere else is never opened for the user. */
export function ownLinkOf(record: Reachable): URL | undefined {
  return localUsage(record)
    .flatMap((entry) => URL.parse(linkOf(entry) ?? '') ?? [])
    .find(({ host }) => record.usagePorts.some(({ hostPort }) => host === `127.0.0.1:${hostPort}`))
}
