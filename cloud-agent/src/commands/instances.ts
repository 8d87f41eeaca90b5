import { join } from 'node:path'
import { textTable } from '@muster/protocol/format/text-table.ts'
import { print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import { systemRandom } from '@muster/runtime/time/random.ts'
import { retry } from '@muster/runtime/time/retry.ts'
import type { Command } from 'commander'
import { Type } from 'typebox'
import { Value } from 'typebox/value'
import {
  type AgentFlags,
  type AgentSettings,
  cloudFolder,
  loadAgentSettings,
  requireDriver,
} from '../agent/agent-settings.ts'
import { markOf, requireEnrollment } from '../agent/enrollment.ts'
import { ListedMachine, listMachines } from '../control/machine-list.ts'
import { openJournal } from '../journal/journal.ts'
import { JournalError } from '../journal/journal-error.ts'
import type { AgentIo } from './agent-io.ts'
import { withAgentOptions } from './agent-options.ts'
import { askAgent } from './ask-agent.ts'
import { JOURNAL_FILE } from './run.ts'
import { runCommand } from './run-command.ts'

interface InstancesFlags extends AgentFlags {
  readonly json?: boolean
}

const HELP = `
own      has a place in the journal                  missing  has one, and the cloud does not list it
surplus  bears our mark without a place; is deleted  foreign  belongs to another agent; is never touched
former   was made by an agent before this one; stays until its cluster is deployed again`

/** Adds `instances`. */
export function registerInstances(program: Command, io: AgentIo): void {
  withAgentOptions(program.command('instances').description('list machines as the journal and the cloud know them'))
    .option('--json', 'print JSON')
    .addHelpText('after', HELP)
    .action((flags: InstancesFlags) => runCommand(io, flags.json === true, () => showInstances(io, flags)))
}

async function showInstances(io: AgentIo, flags: InstancesFlags): Promise<ExitCode> {
  const settings = await loadAgentSettings(flags)
  const machines = await findMachines(io, settings, flags)
  if (flags.json === true) printJson(io, { machines })
  else for (const line of textTable(HEAD, machines.map(rowOf))) print(io, line)
  return EXIT.done
}

/** Asks the running agent, else the journal. An agent that is starting has the journal, and does not answer yet. */
function findMachines(io: AgentIo, settings: AgentSettings, flags: AgentFlags): Promise<readonly ListedMachine[]> {
  const look = async () =>
    (await askAgent(settings, 'instances', decodeAnswer, io.signal))?.machines ?? (await lookAlone(io, settings, flags))
  return retry(look, {
    attempts: 10,
    baseMs: 200,
    maxMs: 1000,
    clock: systemClock,
    random: systemRandom,
    signal: io.signal,
    isRetryable: (error) => error instanceof JournalError && error.code === 'in-use',
  })
}

const HEAD = ['KIND', 'CLUSTER', 'MACHINE', 'PHASE', 'INSTANCE', 'CLOUD SAYS', 'ADDRESSES'] as const

function rowOf({ kind, cluster, machine, phase, instance, state, addresses, name }: ListedMachine) {
  return [kind, cluster ?? '', machine ?? name, phase ?? '', instance ?? '', state ?? '', addresses.join(' ')]
}

const Answer = Type.Object({ type: Type.Literal('instances'), machines: Type.Array(ListedMachine) })
const decodeAnswer = (message: object) => (Value.Check(Answer, message) ? message : undefined)

/** Without a running agent its journal is free. */
async function lookAlone(io: AgentIo, settings: AgentSettings, flags: AgentFlags): Promise<readonly ListedMachine[]> {
  const { agent } = await requireEnrollment(settings.stateFolder)
  const driver = requireDriver(settings, flags.config)
  const folder = cloudFolder(settings, agent.cloudId)
  const world = { clock: systemClock, environment: io.environment, stateFolder: folder }
  const instances = await (await driver.open(driver.settings, world)).list(io.signal)
  const journal = openJournal(join(folder, JOURNAL_FILE))
  try {
    return listMachines(journal.load(), instances, markOf(agent))
  } finally {
    journal.close()
  }
}
