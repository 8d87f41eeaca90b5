import { shortPeer } from '@muster/clusters/definition/slots.ts'
import { formatDuration } from '@muster/protocol/format/duration.ts'
import { textTable } from '@muster/protocol/format/text-table.ts'
import { type CommandIo, warn } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { requestAgent } from '../../control/control-client.ts'
import type { ServiceEndpoint, ServicesMessage } from '../../control/messages.ts'
import { runCommand } from '../command-error.ts'
import { formatMembershipState } from './format-membership.ts'
import { followOf, locateAgent, type QueryOptions, withQueryOptions } from './query-options.ts'
import { showMessages } from './show-messages.ts'

const HEAD = ['SERVICE', 'ADDRESS', 'PORTS', 'HEALTH', 'STATUS', 'CLOUD', 'AGE', 'MEMBER'] as const
const HELP = `
The best instance of each service comes first; it is the one that this machine uses. AGE is the time since its
member last announced it. Health "failing here" means that it failed too often when used from this machine.

Examples:
  muster-agent services                   list all services
  muster-agent services squid --watch     watch one service
  muster-agent services --watch --json    print one line of JSON per change

Exit codes: 0 success, 1 no member provides NAME, 69 the agent is not running or not in a cluster, 75 the agent is
starting, busy or a different version, 77 permission denied.`

/** Registers `services`, which lists the cluster's services as this machine sees them. */
export function registerServices(program: Command, io: CommandIo): void {
  withQueryOptions(program.command('services [name]').description("list the cluster's services and their addresses"))
    .option('--watch', 'keep watching for changes')
    .addHelpText('after', HELP)
    .action((name: string | undefined, flags: QueryOptions) =>
      runCommand(io, flags.json === true, () => services(io, name, flags)),
    )
}

async function services(io: CommandIo, name: string | undefined, flags: QueryOptions) {
  const about = name === undefined ? {} : { service: name }
  const request = { command: 'services', ...about, follow: followOf(flags) } as const
  const messages = requestAgent(await locateAgent(io, flags), request, io.signal)
  const last = await showMessages(io, flags, messages, (message) => linesOf(message, name))
  const isMissing =
    name !== undefined && flags.watch !== true && last?.services.every((one) => one.endpoints.length === 0)
  if (isMissing && flags.json !== true) warn(io, `No member currently provides ${name}.`)
  return isMissing ? EXIT.failed : EXIT.done
}

function linesOf(message: ServicesMessage, name: string | undefined): readonly string[] {
  const rows = message.services.flatMap(({ service, endpoints }) =>
    endpoints.map((endpoint, index) => rowOf(index === 0 ? service : ' ', endpoint)),
  )
  const standing = formatMembershipState(message)
  const head = standing === undefined ? [] : [standing]
  if (rows.length > 0) return [...head, ...textTable(HEAD, rows)]
  return name === undefined ? [...head, `No services of cluster ${message.cluster} are known here yet.`] : head
}

function rowOf(service: string, endpoint: ServiceEndpoint): readonly string[] {
  const { address, ports, health, status, isDemoted, cloud, ageSeconds, owner } = endpoint
  return [
    service,
    address,
    ports.map(({ name, port }) => `${name} ${port}`).join(', '),
    isDemoted ? 'failing here' : health.replace('unknown', 'not checked'),
    status,
    cloud,
    formatDuration(ageSeconds * 1000),
    shortPeer(owner),
  ]
}
