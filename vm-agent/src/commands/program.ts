import type { CommandIo } from '@muster/runtime/commands/command-io.ts'
import type { CommandLine } from '@muster/runtime/commands/command-line.ts'
import { AGENT_VERSION } from '../machine/agent-version.ts'

/** The command line of the agent. */
export const COMMAND_LINE: CommandLine<CommandIo> = {
  name: 'muster-agent',
  description: 'Configures this machine as its context says.',
  version: AGENT_VERSION,
  commands: new Map([
    ['run', async () => (await import('./run.ts')).registerRun],
    ['pair', async () => (await import('./pair.ts')).registerPair],
    ['plan', async () => (await import('./plan.ts')).registerPlan],
    ['apply', async () => (await import('./apply.ts')).registerApply],
    ['rollback', async () => (await import('./rollback.ts')).registerRollback],
    ['history', async () => (await import('./history.ts')).registerHistory],
    ['status', async () => (await import('./status.ts')).registerStatus],
    ['services', async () => (await import('./services.ts')).registerServices],
    ['members', async () => (await import('./members.ts')).registerMembers],
    ['trace', async () => (await import('./trace.ts')).registerTrace],
    ['move', async () => (await import('./move.ts')).registerMove],
    ['update', async () => (await import('./update.ts')).registerUpdate],
    ['self-test', async () => (await import('./self-test.ts')).registerSelfTest],
    ['doctor', async () => (await import('./doctor/doctor.ts')).registerDoctor],
    ['install', async () => (await import('./install.ts')).registerInstall],
    ['verify', async () => (await import('./verify.ts')).registerVerify],
    ['manifest', async () => (await import('./manifest.ts')).registerManifest],
    ['uninstall', async () => (await import('./uninstall.ts')).registerUninstall],
  ]),
}
