import {
  type AuthorizedMachine,
  authorizeMachine,
  findUnsignedVersion,
  signVersion,
  type UnsignedVersion,
} from '@muster/clusters/deploy/hand-joined.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { type Command, InvalidArgumentError } from 'commander'
import { openOwnerClient } from '../../auth/owner-client.ts'
import { openServer } from '../../auth/server.ts'
import { CliError } from '../../cli-error.ts'
import { findCluster } from '../../clusters/find-cluster.ts'
import { differenceText } from '../../clusters/format-difference.ts'
import type { CommandHost } from '../../command-host.ts'
import type { CliDeps } from '../../deps.ts'
import { requireNewFile, writeNewFile } from '../../files/new-file.ts'
import { warnIfClosed } from '../../gateway/closed-ports.ts'

interface AuthorizeOptions {
  readonly service: string
  readonly cloud: string
  readonly slot?: number
  readonly out?: string
  readonly yes?: boolean
}

const EXAMPLES = `
Examples:
  muster cluster join analysis --service proxy --cloud cern --out user-data
  muster cluster join analysis --service head --cloud cern --slot 0   # Replace the machine in slot 0

The output is the [muster] section for the machine's user-data or context. Its join token is shown only once, is
valid for one machine, and expires after an hour. It also contains a key that the coordinator must not see, so do
not save it in an unsealed context.

If the saved definition is not the one that you last signed, the command shows what differs and asks before signing it.`

/** `muster cluster join` */
export function addClusterJoin(parent: Command, host: CommandHost): void {
  const command = parent
    .command('join')
    .description('Print the user-data section that lets one machine join a cluster')
    .argument('<cluster>', 'Cluster name or ID')
    .requiredOption('--service <name>', 'Service that the machine will run')
    .requiredOption('--cloud <name>', 'Cloud that the machine will run in')
    .option('--slot <number>', 'Slot to reuse; its current machine is revoked (default: the first free slot)', slotOf)
    .option('--out <path>', 'Write the section to a new file readable only by you')
    .option('-y, --yes', 'Sign a changed definition without a confirmation prompt')
    .addHelpText('after', EXAMPLES)
  command.action((reference: string, options: AuthorizeOptions) =>
    host.run(command, (deps) => authorize(deps, reference, options)),
  )
}

async function authorize(deps: CliDeps, reference: string, options: AuthorizeOptions): Promise<ExitCode> {
  const api = await openServer(deps)
  await warnIfClosed(deps, api, 'the machine')
  const cluster = await findCluster(deps, api, reference)
  const { service, cloud, slot, out } = options
  requireNewFile(out)
  const request = { service, cloud, ...(slot === undefined ? {} : { slot }) }
  const client = await openOwnerClient(deps, api)
  client.requireAdmitted()
  const unsigned = await findUnsignedVersion(client, cluster, { signal: deps.signal })
  if (unsigned !== undefined) {
    await confirmVersion(deps, unsigned, options)
    await signVersion(client, unsigned, { now: deps.clock.now(), signal: deps.signal })
  }
  const machine = await authorizeMachine(client, cluster, request, { now: deps.clock.now(), signal: deps.signal })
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

/** @throws {CliError} declined, not-interactive */
async function confirmVersion(
  { terminal, signal }: CliDeps,
  { saved, changes }: UnsignedVersion,
  { yes }: AuthorizeOptions,
): Promise<void> {
  if (changes.length === 0) return
  terminal.note(`You have not signed version ${saved.version} of ${saved.name} yet:`)
  for (const line of changes.flatMap((change) => differenceText(terminal, change).split('\n'))) terminal.note(line)
  if (yes === true || (await terminal.confirm('Sign it, so that all members follow it?', signal))) return
  throw new CliError('declined', 'Nothing was changed')
}

function describe(machine: AuthorizedMachine): string {
  return `${machine.name} in ${machine.cloud} can join until ${formatTime(machine.expiresAt)}`
}

function slotOf(text: string): number {
  if (!/^\d{1,9}$/.test(text)) throw new InvalidArgumentError('Expected a non-negative integer.')
  return Number(text)
}
