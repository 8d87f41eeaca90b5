import { printable } from '@muster/protocol/encoding/printable.ts'
import { formatTime } from '@muster/protocol/format/time.ts'
import { print, printJson } from '@muster/runtime/commands/command-io.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { Command } from 'commander'
import { Value } from 'typebox/value'
import { type AgentFlags, loadAgentSettings } from '../config/agent-settings.ts'
import { ClustersResponse } from '../control/end-cluster.ts'
import { AgentError } from '../enrollment/agent-error.ts'
import type { AgentIo } from './agent-io.ts'
import { withAgentOptions } from './agent-options.ts'
import { requestAgent } from './request-agent.ts'
import { runCommand } from './run-command.ts'

interface EndFlags extends AgentFlags {
  readonly json?: boolean
}

const HELP = `
Example:
  muster-cloud-agent end alice/lab

Workers finish their jobs and are deleted, stateful machines are stopped, and volumes are kept. Nothing is launched
until the owner signs another revision. To delete a machine at once, use "muster-cloud-agent machines terminate".`

/** Registers `end`. */
export function registerEnd(program: Command, io: AgentIo): void {
  withAgentOptions(program.command('end').description('end a cluster in this cloud, without the coordinator'))
    .argument('<cluster>', 'USER/CLUSTER or ID')
    .option('--json', 'print JSON')
    .addHelpText('after', HELP)
    .action((reference: string, flags: EndFlags) =>
      runCommand(io, flags.json === true, () => end(io, reference, flags)),
    )
}

async function end(io: AgentIo, reference: string, flags: EndFlags): Promise<ExitCode> {
  const settings = await loadAgentSettings(flags)
  const decode = (message: object) => (Value.Check(ClustersResponse, message) ? message : undefined)
  const send = async (fields: { readonly end?: string }) => {
    const response = await requestAgent(settings, 'clusters', decode, io.signal, fields)
    if (response === undefined)
      throw new AgentError('not-ready', 'The agent is not running', { hint: 'Start it first.' })
    return response.clusters
  }
  const clusters = await send({})
  const [cluster, namesake] = clusters.filter(({ id, user, name }) => [id, `${user}/${name}`].includes(reference))
  if (cluster === undefined || namesake !== undefined) {
    const known = clusters.map(
      ({ id, user, name, signedAt }) => `${user}/${name} (${id}, changed ${formatTime(isoTime(signedAt))})`,
    )
    throw new AgentError(
      'unknown-cluster',
      `"${reference}" names ${cluster ? 'several clusters' : 'no cluster'} in this cloud`,
      {
        hint: known.length === 0 ? 'None is deployed here.' : `Name one of these: ${printable(known.join(', '))}.`,
      },
    )
  }
  await send({ end: cluster.id })
  const { id, otherClouds } = cluster
  if (flags.json === true) printJson(io, { cluster: id, otherClouds })
  else {
    print(io, `Ending ${reference} in this cloud. To see what is left, run "muster-cloud-agent machines".`)
    if (otherClouds.length > 0) print(io, `It also uses ${otherClouds.join(', ')}. Run this command there too.`)
  }
  return EXIT.done
}
