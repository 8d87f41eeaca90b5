import { readdir, readFile } from 'node:fs/promises'
import { printable } from '@muster/protocol/encoding/printable.ts'
import type { Release } from '../inventory/release.ts'
import type { TargetMachine } from '../machine.ts'
import { formatNames } from '../packages/package-manager.ts'
import { hasSystemd } from '../services/live-service.ts'
import { isRunning, journalHint, readUnitState } from '../services/unit-state.ts'
import type { Opening, OpeningOf } from './opening.ts'
import { stopCall } from './units.ts'

/** Start of the name of the scope in which a script runs. */
export const SCRIPT_SCOPE_PREFIX = 'muster-script-'
/** What a script leaves behind without meaning to: its own log writer, and the helpers of gpg and PAM. */
const HELPERS = ['tee', 'gpg-agent', 'dirmngr', 'keyboxd', 'scdaemon', '(sd-pam)']
/** The state LISTEN in /proc/net/tcp. */
const LISTENING = '0A'

/** Starts watching for programs that stay in the background. @returns a function that lists them */
export async function watchPrograms(
  address: string,
  machine: TargetMachine,
): Promise<() => Promise<readonly Opening[]>> {
  if (!(await hasSystemd(machine))) return async () => []
  const before = await readProgramsByUnit()
  return async () => {
    const openings: Opening[] = []
    for (const subject of (await readProgramsByUnit()).keys()) {
      if (before.has(subject)) continue
      if (subject.startsWith(SCRIPT_SCOPE_PREFIX)) openings.push({ type: 'programs', subject })
      else if (await isSessionOfSu(subject)) openings.push({ type: 'programs', subject, bootId: await readBootId() })
    }
    // After a reboot, a unit has started the same programs.
    const [boot] = /bootcmd|boothook|per-boot/.exec(address) ?? []
    if (boot !== undefined && openings.length > 0)
      openings.push({ type: 'programs', subject: `muster-${boot}.service` })
    return openings
  }
}

/** Stops a script's background programs. Only the script can start them again. */
export async function stopPrograms(
  { subject, bootId }: OpeningOf<'programs'>,
  machine: TargetMachine,
): Promise<Release> {
  if (!(await hasSystemd(machine)) || (bootId !== undefined && bootId !== (await readBootId()))) return {}
  const names = [...new Set((await readProgramsByUnit()).get(subject))]
  if (names.length === 0 && !isRunning(await readUnitState(machine, subject))) return {}
  const what = `background programs (${printable(formatNames(names)) || subject})`
  return {
    note: `${what} are stopped`,
    async perform(target) {
      const result = await target.effect({ what: `stop of ${what}`, undo: [] }, () => target.runTool(stopCall(subject)))
      if (result === undefined || result.exitCode === 0) return undefined
      return { warnings: [{ code: 'not-removed', message: `${what} did not stop`, hint: journalHint(subject) }] }
    },
  }
}

/** Reads the TCP ports on which the running system listens. @see proc_net(5) */
export async function readListeningPorts(machine: TargetMachine): Promise<readonly string[]> {
  if (!(await hasSystemd(machine))) return []
  const rows = `${await readOrEmpty('/proc/net/tcp')}${await readOrEmpty('/proc/net/tcp6')}`.split('\n')
  const ports = rows.flatMap((row) => {
    const [, address = '', , state] = row.trim().split(/\s+/)
    return state === LISTENING ? `${Number.parseInt(address.slice(-4), 16)}` : []
  })
  return [...new Set(ports)]
}

/** Returns the names of the running programs, by the unit that contains them. */
async function readProgramsByUnit(): Promise<ReadonlyMap<string, readonly string[]>> {
  const programs = new Map<string, string[]>()
  for (const pid of (await readdir('/proc')).filter((name) => /^\d+$/.test(name))) {
    const [, unit] =
      /^\d+:(?:name=systemd)?:.*\/([^/]+\.(?:scope|service))$/m.exec(await readOrEmpty(`/proc/${pid}/cgroup`)) ?? []
    if (unit === undefined) continue
    const [, name, state] = /\((.*)\) (\S)/s.exec(await readOrEmpty(`/proc/${pid}/stat`)) ?? []
    if (name !== undefined && state !== 'Z' && !HELPERS.includes(name)) programs.getOrInsert(unit, []).push(name)
  }
  return programs
}

/** `su` moves a script's program into a session of its own. A person who runs `su` stays in that of her login. */
async function isSessionOfSu(unit: string): Promise<boolean> {
  const [, id] = /^session-(\w+)\.scope$/.exec(unit) ?? []
  return (
    id !== undefined &&
    /^SERVICE=(?:su|sudo|runuser)(?:-[li])?$/m.test(await readOrEmpty(`/run/systemd/sessions/${id}`))
  )
}

function readBootId(): Promise<string> {
  return readOrEmpty('/proc/sys/kernel/random/boot_id')
}

/** Processes and sessions can end at any moment. */
function readOrEmpty(path: string): Promise<string> {
  return readFile(path, 'utf8').catch(() => '')
}
