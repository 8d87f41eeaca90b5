import type { CommandLine } from '@muster/runtime/commands/command-line.ts'
import type { AgentIo } from './commands/agent-io.ts'
import { VERSION } from './config/agent-version.ts'

/** The `muster-cloud-agent` command line. */
export const COMMAND_LINE: CommandLine<AgentIo> = {
  name: 'muster-cloud-agent',
  description: 'Launches and deletes cluster machines in one cloud account, and admits them to their clusters.',
  version: VERSION,
  commands: new Map([
    ['enroll', async () => (await import('./commands/enroll.ts')).registerEnroll],
    ['run', async () => (await import('./commands/run.ts')).registerRun],
    ['forward', async () => (await import('./commands/forward.ts')).registerForward],
    ['instances', async () => (await import('./commands/instances.ts')).registerInstances],
    ['machines', async () => (await import('./commands/machines.ts')).registerMachines],
    ['end', async () => (await import('./commands/end.ts')).registerEnd],
    ['trust', async () => (await import('./commands/trust.ts')).registerTrust],
    ['gateway', async () => (await import('./commands/gateway.ts')).registerGateway],
    ['doctor', async () => (await import('./commands/doctor/doctor.ts')).registerDoctor],
  ]),
}
