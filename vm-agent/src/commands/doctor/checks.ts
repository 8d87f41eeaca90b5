import { constants } from 'node:fs'
import { access, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import { systemCode } from '@muster/runtime/files/system-error.ts'
import type { Clock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { isStateError } from '../../apply/apply-error.ts'
import { loadPriorState } from '../../apply/inventory/prior-state.ts'
import { checkReplacedState } from '../../apply/state/check-state.ts'
import type { ListenAddress } from '../../cluster/listen-address.ts'

/** The result of one check: `ok`, `warn` (some feature will not work) or `fail` (the agent will not work). */
export interface DoctorResult {
  readonly status: 'ok' | 'warn' | 'fail'
  readonly message: string
  /** Next step. */
  readonly hint?: string
}

/** The machine that is checked. */
export interface DoctorSubject {
  readonly root: string
  readonly stateDirectory: string
  /** Address of the coordinator, if one is configured. */
  readonly coordinatorUrl: string | undefined
  /** The agent's DNS listen address, if enabled. */
  readonly dnsListen: ListenAddress | undefined
  readonly clock: Clock
  /** Search path for tools. */
  readonly path: string
  readonly signal: AbortSignal
}

/** One check of a prerequisite. It changes nothing, and reports problems in its result instead of throwing. */
export interface DoctorCheck {
  readonly name: string
  run(subject: DoctorSubject): Promise<DoctorResult>
}

/** Earliest plausible time: 2026-01-01, before this agent existed. */
const EARLIEST_MS = 1_767_225_600_000
const MS_PER_YEAR = 365.25 * 86_400_000
const YEARS_AHEAD = 20

/** Checks that the clock is plausible. A wrong clock makes certificates appear expired. */
export const clockCheck: DoctorCheck = {
  name: 'clock',
  async run({ clock }) {
    const now = clock.now()
    const message = new Date(now).toISOString()
    if (now >= EARLIEST_MS && now < EARLIEST_MS + YEARS_AHEAD * MS_PER_YEAR) return { status: 'ok', message }
    return {
      status: 'fail',
      message: `${message} is not a plausible time`,
      hint: 'Set the clock, or enable time synchronization.',
    }
  },
}

const MIB = 1024 * 1024
/** Free space below which an apply and its journal may not fit. */
const LOW_DISK_MIB = 100

/** Checks the free space on the machine's root. */
export const diskCheck: DoctorCheck = {
  name: 'disk',
  async run({ root }) {
    const { bavail, bsize, ffree, files } = await statfs(root)
    const freeMiB = Math.floor((bavail * bsize) / MIB)
    const hint = 'Free up some space: an apply keeps the files it replaces until the next apply.'
    if (files > 0 && ffree === 0) return { status: 'fail', message: `no free inodes on ${root}`, hint }
    if (freeMiB >= LOW_DISK_MIB) return { status: 'ok', message: `${freeMiB} MiB free on ${root}` }
    return { status: freeMiB === 0 ? 'fail' : 'warn', message: `${freeMiB} MiB free on ${root}`, hint }
  },
}

/** The major version of Node.js that the executable embeds. */
const OLDEST_NODE = 24

/** Checks the Node.js version. */
export const nodeCheck: DoctorCheck = {
  name: 'node',
  async run() {
    const version = process.versions.node
    if (Number(version.split('.')[0]) >= OLDEST_NODE) return { status: 'ok', message: `Node.js ${version}` }
    return {
      status: 'fail',
      message: `Node.js ${version} is older than ${OLDEST_NODE}`,
      hint: 'Start the agent with bin/muster-agent, which selects a supported version.',
    }
  },
}

/** Checks that the agent has the privileges to change the machine. */
export const rightsCheck: DoctorCheck = {
  name: 'rights',
  async run({ root }) {
    if (process.geteuid?.() === 0) return { status: 'ok', message: 'running as root' }
    const message = `running as user ${process.geteuid?.() ?? 'unknown'}`
    if (root === '/') return { status: 'fail', message, hint: 'Run as root to configure the running system.' }
    return {
      status: 'warn',
      message,
      hint: 'Without root, file ownership is not set and scripts are not run in the tree.',
    }
  },
}

/** Checks that the state directory is private, writable and owned by this user, and that an apply can use it. */
export const stateCheck: DoctorCheck = {
  name: 'state',
  async run({ stateDirectory }): Promise<DoctorResult> {
    try {
      const { mode, uid } = await stat(stateDirectory)
      const octal = (mode & 0o7777).toString(8).padStart(4, '0')
      if ((mode & 0o077) !== 0) {
        const hint = `Run chmod 700 ${stateDirectory}; the next apply also fixes this.`
        return { status: 'warn', message: `${stateDirectory} is accessible to other users (${octal})`, hint }
      }
      if (uid !== process.geteuid?.()) {
        const hint = 'Run as the user who owns it, or choose another directory with --state.'
        return { status: 'fail', message: `${stateDirectory} belongs to user ${uid}`, hint }
      }
      await access(stateDirectory, constants.W_OK)
      await checkReplacedState(stateDirectory)
      await loadPriorState({ stateDirectory, random: systemRandom }, { isPreview: true })
      return { status: 'ok', message: `${stateDirectory} (${octal})` }
    } catch (error) {
      if (isStateError(error)) return { status: 'fail', message: error.message, hint: error.hint ?? '' }
      const code = systemCode(error)
      if (code === 'ENOENT') return { status: 'ok', message: `${stateDirectory} will be created by the first apply` }
      const hint = 'Run as root, or choose another directory with --state.'
      return { status: 'fail', message: `${stateDirectory} cannot be used (${code ?? 'error'})`, hint }
    }
  },
}

/** Checks that systemd is running, so that services can be started. */
export const systemdCheck: DoctorCheck = {
  name: 'systemd',
  async run({ root }) {
    if (root !== '/') return { status: 'ok', message: 'not needed with --root: services are enabled through links' }
    const isRunning = await stat('/run/systemd/system').then(
      (stats) => stats.isDirectory(),
      () => false,
    )
    if (isRunning) return { status: 'ok', message: 'running' }
    const hint = 'Services will be enabled, but not started until the system boots with systemd.'
    return { status: 'warn', message: 'not running', hint }
  },
}

/** System tools needed to configure a live system and a tree, respectively. */
const LIVE_TOOLS = ['flock', 'setpriv', 'groupadd', 'useradd', 'usermod', 'chpasswd', 'bash'] as const
const TREE_TOOLS = ['setpriv', 'unshare', 'nsenter', 'mount', 'chroot'] as const

/** Checks that the tools that an apply calls are installed. */
export const toolsCheck: DoctorCheck = {
  name: 'tools',
  async run({ root, path }) {
    const tools = root === '/' ? LIVE_TOOLS : TREE_TOOLS
    const missing: string[] = []
    for (const tool of tools) if (!(await isInstalled(tool, path))) missing.push(tool)
    if (missing.length === 0) return { status: 'ok', message: tools.join(', ') }
    const hint = 'Install util-linux, passwd (or shadow-utils), coreutils and bash.'
    return { status: 'warn', message: `missing: ${missing.join(', ')}`, hint }
  },
}

async function isInstalled(tool: string, path: string): Promise<boolean> {
  for (const directory of path.split(':')) {
    try {
      await access(join(directory, tool), constants.X_OK)
      return true
    } catch {
      // Not here; the next directory may have it.
    }
  }
  return false
}
