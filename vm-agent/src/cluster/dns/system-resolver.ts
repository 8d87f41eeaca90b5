import { mkdir, readFile, realpath, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { messageOf } from '@muster/protocol/errors/message-of.ts'
import type { Log } from '@muster/runtime/logging/log.ts'
import { runProgram } from '@muster/runtime/process/run-program.ts'
import { SYSTEM_PATH } from '@muster/runtime/process/system-environment.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { nameServersOf, withNameServer, withoutAddedLines } from './resolv-conf.ts'
import { ZONE } from './resolve-query.ts'
import { rewriteFile } from './rewrite-file.ts'

const RESOLV_CONF = '/etc/resolv.conf'
/** Under `/run`, so that it does not outlive a machine that loses power. */
const RESOLVED_DROP_IN = '/run/systemd/resolved.conf.d/muster.conf'
const RESOLVED_FOLDER = '/run/systemd/resolve/'
const RESOLVED_STUB = '127.0.0.53'
/** Interval of the comparison. NetworkManager and DHCP clients rewrite resolv.conf whenever a lease changes. */
const INTERVAL_MS = 2_000
const RESTART_TIMEOUT_MS = 10_000

/** Dependencies of `createSystemResolver`. */
export interface SystemResolverDeps {
  /** @default '/' */
  readonly root?: string
  /** The address on whose port 53 the agent serves DNS. */
  readonly host: string
  readonly clock: Clock
  readonly log: Log
}

/** The machine's resolver configuration. */
export interface SystemResolver {
  /** Points the resolver to the agent until the signal aborts, and then restores it. Failures are logged. */
  attach(signal: AbortSignal): Promise<void>
  /** The server that programs would use without the agent. Undefined unless resolv.conf lists the agent first. */
  nextServer(): string | undefined
}

/**
 * Makes the zone resolvable for all programs. With systemd-resolved, it adds a search domain. Otherwise, also
 * with NetworkManager, it keeps the agent first in resolv.conf.
 */
export function createSystemResolver({ root = '/', host, clock, log }: SystemResolverDeps): SystemResolver {
  const inRoot = (path: string) => join(root, path)
  const read = (path: string) => readFile(path, 'latin1').catch(() => undefined)
  let servers: readonly string[] = []

  async function setDropIn(text: string | undefined): Promise<void> {
    const path = inRoot(RESOLVED_DROP_IN)
    if ((await read(path)) === text) return
    await mkdir(dirname(path), { recursive: true, mode: 0o755 })
    await (text === undefined ? rm(path) : writeFile(path, text, { mode: 0o644 }))
    if (root !== '/') return
    // Without --no-block, this would wait for a shutdown that is waiting for the agent.
    const argv = ['systemctl', '--no-block', 'try-restart', 'systemd-resolved.service'] as const
    await runProgram({ argv, env: { PATH: SYSTEM_PATH }, clock, timeoutMs: RESTART_TIMEOUT_MS })
  }

  async function reconcile(isAttached: boolean): Promise<void> {
    // Without a running systemd, these may be the files of a build host or of a chroot's host.
    if (!(await stat(inRoot('/run/systemd/system')).catch(() => undefined))) return
    // To the C library, an empty file is the same as none. This fails for a file or a link that exists.
    if (isAttached) await writeFile(inRoot(RESOLV_CONF), '', { flag: 'wx', mode: 0o644 }).catch(() => undefined)
    const path = await realpath(inRoot(RESOLV_CONF)).catch(() => undefined)
    const text = path === undefined ? undefined : await read(path)
    const others = nameServersOf(withoutAddedLines(text ?? ''))
    const hasResolved = path?.startsWith(inRoot(RESOLVED_FOLDER)) === true || others[0] === RESOLVED_STUB
    await setDropIn(isAttached && hasResolved ? `[Resolve]\nDNS=${host}\nDomains=${ZONE}\n` : undefined)
    if (path === undefined || text === undefined) return
    const edit = (one: string) => (isAttached && !hasResolved ? withNameServer(one, host) : withoutAddedLines(one))
    servers = nameServersOf(edit(text))
    await rewriteFile(path, edit)
  }

  return {
    nextServer: () => (servers[0] === host ? servers.find((one) => one !== host) : undefined),
    async attach(signal) {
      let problem: string | undefined
      const attempt = async (isAttached: boolean) => {
        const found = await reconcile(isAttached).then(() => undefined, messageOf)
        if (found !== undefined && found !== problem)
          log.warn({ error: found }, `cannot configure the resolver for ${ZONE}; see docs/guides/clusters/services.md`)
        problem = found
      }
      while (!signal.aborted) {
        await attempt(true)
        await clock.sleep(INTERVAL_MS, signal).catch(() => undefined)
      }
      await attempt(false)
    },
  }
}
