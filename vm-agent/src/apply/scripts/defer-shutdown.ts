import { rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { WAIT_FOR_LOCK } from '@muster/runtime/lifecycle/state-lock.ts'
import { toApplyError } from '../apply-error.ts'
import type { ApplyWarning } from '../apply-report.ts'
import { runTool } from '../create-machine.ts'
import { createDiskTree } from '../filesystem/disk-tree.ts'
import { readOptionalText } from '../filesystem/read-text.ts'
import type { ApplySetting, TargetMachine } from '../machine.ts'
import { hasSystemd } from '../services/live-service.ts'
import { APPLY_LOCK } from '../state/apply-lock.ts'

/*
 * A reboot during an apply would roll the apply back. However a script requests one, systemd ends up starting
 * reboot.target. So from its first script on, an apply overrides that target with one that waits for the apply's lock.
 */

/** Time for the agent to report the outcome of an apply before the machine may go down. */
const REPORT_SECONDS = 15

/** Shell commands that wait until the apply whose lock is `$LOCK` has been reported, and then for one that has begun since. */
export const AFTER_APPLY = `${WAIT_FOR_LOCK}; sleep ${REPORT_SECONDS}; ${WAIT_FOR_LOCK}`

const FOLDER = '/run/systemd/system'
/** Every command of systemctl(1) that shuts down. Each starts the target of its name, unless it is forced. */
const ACTIONS = ['reboot', 'poweroff', 'halt', 'kexec', 'soft-reboot', 'exit']
const SERVICE = `${FOLDER}/muster-deferred@.service`
const FILES = [...ACTIONS.map((action) => `${FOLDER}/${action}.target`), SERVICE]
/** Where systemd-logind notes a shutdown that has a time. */
const SCHEDULED = '/run/systemd/shutdown/scheduled'
const IS_PREPARING = [
  'busctl',
  'get-property',
  'org.freedesktop.login1',
  '/org/freedesktop/login1',
  'org.freedesktop.login1.Manager',
  'PreparingForShutdown',
] as const
/** Longer than `InhibitDelayMaxSec`, which unattended-upgrades raises to 30 seconds. */
const LOGIND_TIMEOUT_MS = 45_000
const LOGIND_POLL_MS = 200
const RESTORE = `rm -f ${FILES.join(' ')}; systemctl daemon-reload`

/** Defers reboots and other shutdowns until this apply has ended. A rollback cancels them. @throws {ApplyError} */
export async function deferShutdown(machine: TargetMachine): Promise<void> {
  const { root, stateDirectory } = machine.setting
  if (!(await hasSystemd(machine)) || (await machine.tree.entry(SERVICE)) !== undefined) return
  const cancel = `systemctl stop 'muster-deferred@*'; ${RESTORE}; true`
  await machine.effect({ what: 'deferral of reboots', undo: [['sh', '-c', cancel]] }, async () => {
    try {
      await writeFile(join(root, SERVICE), renderService(join(stateDirectory, APPLY_LOCK)))
      for (const action of ACTIONS) await writeFile(join(root, FOLDER, `${action}.target`), renderTarget(action))
    } catch (error) {
      throw toApplyError(error, FOLDER, 'written')
    }
    await machine.runTool({ argv: ['systemctl', 'daemon-reload'] })
  })
}

/** Reports a reboot or other shutdown that follows this apply. Call it after the last script. */
export async function findPendingShutdown(machine: TargetMachine): Promise<readonly ApplyWarning[]> {
  if (!(await hasSystemd(machine)) || (await machine.tree.entry(SERVICE)) === undefined) return []
  await waitForLogind(machine)
  const { output } = await machine.runTool({ argv: ['systemctl', 'list-units', '--full', 'muster-deferred@*'] })
  const deferred = /muster-deferred@([a-z-]+)\.service/.exec(new TextDecoder().decode(output))?.[1]
  const action = deferred ?? /^MODE=(?!dry-)(\S+)/m.exec((await readOptionalText(machine.tree, SCHEDULED)) ?? '')?.[1]
  if (action === undefined) return []
  const time = deferred === undefined ? 'at the time that "shutdown --show" prints' : `in ${REPORT_SECONDS} seconds`
  const message = `${/reboot|kexec/.test(action) ? 'reboots' : 'shuts down'} ${time}, as requested during the apply`
  return [{ address: 'machine', code: 'shutdown-pending', message }]
}

/** While a program has a delay lock, as unattended-upgrades does, logind has accepted a shutdown but started no target. */
async function waitForLogind(machine: TargetMachine): Promise<void> {
  for (let waitedMs = 0; waitedMs < LOGIND_TIMEOUT_MS; waitedMs += LOGIND_POLL_MS) {
    const { output } = await machine.runTool({ argv: IS_PREPARING })
    if (new TextDecoder().decode(output).trim() !== 'b true') return
    await machine.setting.clock.sleep(LOGIND_POLL_MS)
  }
}

/** Reverts `deferShutdown` after an apply has been recorded. A reboot that was requested meanwhile still follows. */
export async function allowShutdown(setting: ApplySetting): Promise<void> {
  if (!setting.isLive || !setting.isRoot || (await createDiskTree(setting.root).entry(SERVICE)) === undefined) return
  for (const path of FILES) await rm(join(setting.root, path), { force: true })
  await runTool({ ...setting, signal: new AbortController().signal }, { argv: ['systemctl', 'daemon-reload'] })
}

function renderTarget(action: string): string {
  return `[Unit]
Description=Deferred ${action}
Wants=muster-deferred@${action}.service
StopWhenUnneeded=yes
`
}

/**
 * It restores the targets too, so that a machine whose agent was killed can still shut down. If another apply overrides
 * them in that moment, the request ends up at this service, which is still running, and so it has to start over.
 */
function renderService(lock: string): string {
  const script = `while true; do ${AFTER_APPLY}; ${RESTORE}; systemctl %i; test -e ${SERVICE} || break; done`
  return `[Unit]
Description=Wait for Muster's apply, then %i

[Service]
Environment=${JSON.stringify(`LOCK=${lock.replaceAll('%', '%%')}`)}
ExecStart=/bin/sh -c '${script.replaceAll('$', '$$$$')}'
`
}
