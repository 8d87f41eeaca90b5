import { join } from 'node:path'
import { withCredentialReload } from '@muster/clouds/cloud/credential-reload.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { createLog } from '@muster/runtime/logging/log.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import type { Command } from 'commander'
import { type AgentFlags, cloudFolder, loadAgentSettings, requireDriver } from '../config/agent-settings.ts'
import { requireAgentKeys } from '../enrollment/agent-keys.ts'
import { requireEnrollment } from '../enrollment/enrollment.ts'
import { checkEntries } from '../journal/entries.ts'
import { JOURNAL_FILE, openJournal } from '../journal/journal.ts'
import { type HostHooks, openHost } from '../mesh/open-host.ts'
import type { AgentIo } from './agent-io.ts'
import { withAgentOptions } from './agent-options.ts'
import { openApi } from './open-api.ts'
import { runCommand } from './run-command.ts'

/**
 * How long to wait for the journal lock. `instances` takes it briefly when no agent is running, which can be slow on a
 * busy host.
 */
const JOURNAL_LOCK_TIMEOUT_MS = 5_000

/** Registers `run`. */
export function registerRun(program: Command, io: AgentIo): void {
  withAgentOptions(
    program
      .command('run')
      .description("run the agent, which launches and deletes machines to match each cluster's desired state"),
  )
    .addHelpText('after', '\nMachines keep running when the agent stops. It resumes managing them on the next start.')
    .action((flags: AgentFlags) => runCommand(io, false, () => run(io, flags)))
}

async function run(io: AgentIo, flags: AgentFlags): Promise<ExitCode> {
  const settings = await loadAgentSettings(flags)
  const driver = requireDriver(settings, flags.config)
  const enrollment = await requireEnrollment(settings.stateFolder)
  const log = createLog(settings.log)
  const folder = cloudFolder(settings, enrollment.agent.cloudId)
  const context = { clock: systemClock, environment: io.environment, stateFolder: folder }
  const keys = await requireAgentKeys(settings.stateFolder, enrollment)
  const cloud = await withCredentialReload(() => driver.open(driver.settings, context))
  const journal = openJournal(join(folder, JOURNAL_FILE), JOURNAL_LOCK_TIMEOUT_MS)
  try {
    // Imported lazily: the mesh dominates startup time, and the other commands do not need it.
    const { runAgent } = await import('../agent/run-agent.ts')
    checkEntries(journal)
    const deps = {
      clock: systemClock,
      random: systemRandom,
      log,
      settings: { ...settings, driver },
      enrollment,
      keys,
      cloud,
      journal,
      folder,
      api: openApi(enrollment.coordinatorUrl),
      openHost: (hooks: HostHooks) => openHost(settings, keys, log, hooks),
    }
    await runAgent(deps, { notify: notifyEnvironmentOf(io), signal: io.signal })
  } finally {
    journal.close()
  }
  return EXIT.done
}

function notifyEnvironmentOf({ environment }: AgentIo) {
  const usec = /^\d{1,15}$/.test(environment['WATCHDOG_USEC'] ?? '') ? Number(environment['WATCHDOG_USEC']) : undefined
  return { socket: environment['NOTIFY_SOCKET'], watchdogUsec: usec === 0 ? undefined : usec }
}
