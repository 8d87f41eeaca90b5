import { existsSync, globSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

const SYSTEMD_LINKS = 'etc/systemd/system/*.{wants,requires}/*'
const SYSV_LINKS = 'etc/rc?.d/S*'
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/**
 * Runs an installation of Debian packages so that their services start neither now nor at the next boot. The tests
 * start their own. A termination signal takes effect only after the cleanup.
 *
 * @param root - the root directory of the system
 */
export async function withoutServices(root: string, install: () => Promise<void>): Promise<void> {
  const list = (pattern: string) => globSync(pattern, { cwd: root }).map((path) => join(root, path))
  const enabled = new Set([...list(SYSTEMD_LINKS), ...list(SYSV_LINKS)])
  const listNew = (pattern: string) => list(pattern).filter((link) => !enabled.has(link))
  using _signals = deferSignals()
  const policy = join(root, 'usr/sbin/policy-rc.d')
  const hadPolicy = existsSync(policy)
  if (!hadPolicy) writeFileSync(policy, '#!/bin/sh\nexit 101\n', { mode: 0o755 })
  try {
    await install()
  } finally {
    if (!hadPolicy) rmSync(policy)
    for (const link of listNew(SYSTEMD_LINKS)) rmSync(link)
    for (const link of listNew(SYSV_LINKS)) renameSync(link, link.replace(/S([^/]+)$/, 'K$1'))
  }
}

function deferSignals(): Disposable {
  let received: NodeJS.Signals | undefined
  const record = (signal: NodeJS.Signals) => {
    received = signal
  }
  for (const signal of SIGNALS) process.on(signal, record)
  return {
    [Symbol.dispose]() {
      for (const signal of SIGNALS) process.off(signal, record)
      if (received !== undefined) process.kill(process.pid, received)
    },
  }
}
