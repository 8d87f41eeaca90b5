import { machineName } from '@muster/clusters/definition/slots.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import type { AuthorizedMachine } from '@muster/protocol/wire/clusters/clusters.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { openServer } from '../../auth/server.ts'
import { findCluster } from '../../clusters/find-cluster.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { requireNewFile, writeNewFile } from '../../files/new-file.ts'

interface AuthorizeOptions {
  readonly service: string
  readonly cloud: string
  readonly slot?: number
  readonly out?: string
}

const EXAMPLES = `
Examples:
  muster cluster authorize analysis --service proxy --cloud cern --out user-data
  muster cluster authorize analysis --service head --cloud cern --slot 0   # Replace the machine in slot 0

The output is the [muster] section for the machine's user-data or context. Its join token is shown only once, is
valid for one machine, and expires after an hour.`

/** `muster cluster authorize` */
export function addClusterAuthorize(parent: Command, host: CommandHost): void {
  const command = parent
    .command('authorize')
    .description('Print the user-data section that lets one machine join a cluster')
    .argument('<cluster>', 'Cluster name or ID')
    .requiredOption('--service <name>', 'Service that the machine will run')
    .requiredOption('--cloud <name>', 'Cloud that the machine will run in')
    .option('--slot <number>', 'Slot to reuse; its current machine is revoked (default: the first free slot)', slotOf)
    .option('--out <file>', 'Write the section to a new file readable only by you')
    .addHelpText('after', EXAMPLES)
  command.action((reference: string, options: AuthorizeOptions) =>
    host.run(command, (deps) => authorize(deps, reference, options)),
  )
}

async function authorize(deps: CliDeps, reference: string, options: AuthorizeOptions): Promise<ExitCode> {
  const api = await openServer(deps)
  const { id } = await findCluster(deps, api, reference)
  const { service, cloud, slot, out } = options
  requireNewFile(out)
  const request = { service, cloud, ...(slot === undefined ? {} : { slot }) }
  const machine = await api.clusters.authorize(id, request, { signal: deps.signal })
  if (out === undefined) {
    deps.terminal.printText(machine.section)
    deps.terminal.printJson({ machine })
  } else {
    await writeNewFile(out, machine.section)
    const { section: _section, ...rest } = machine
    deps.terminal.printJson({ machine: rest, file: out })
  }
  deps.terminal.note(`${describe(machine)}${out === undefined ? '' : `: ${out}`}`)
  return EXIT.done
}

function describe(machine: AuthorizedMachine): string {
  return `${machineName(machine)} in ${machine.cloud} can join until ${formatTime(machine.expiresAt)}`
}

function slotOf(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('Expected a non-negative integer.')
  return Number(text)
}
