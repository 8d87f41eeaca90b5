import { machineName } from '@muster/clusters/definition/slots.ts'
import { timeWords } from '@muster/protocol/format/time.ts'
import type { ClusterMesh, MeshMember } from '@muster/protocol/wire/cluster-mesh.ts'
import { EXIT, type ExitCode } from '@muster/runtime/lifecycle/exit.ts'
import type { Command } from 'commander'
import { describeAge } from '../age.ts'
import { showMesh } from '../cluster.ts'
import type { CommandHost } from '../command-host.ts'
import { formatTable } from '../table.ts'
import type { CliWorld } from '../world.ts'

interface MembersOptions {
  readonly watch?: boolean
}

const HELP = `
A member without a CONNECTION is known through others. PeerIds are in --json.
This is the view of the coordinator; a member may see more: muster-agent members.`

/** `muster cluster members` */
export function addClusterMembers(parent: Command, host: CommandHost): void {
  const command = parent
    .command('members')
    .description('list the members of a cluster, as the coordinator sees them')
    .argument('<cluster>', 'name or id')
    .option('--watch', 'show changes until Ctrl-C')
    .addHelpText('after', HELP)
  command.action((wanted: string, options: MembersOptions) =>
    host.run(command, (world) => members(world, wanted, options)),
  )
}

async function members(world: CliWorld, wanted: string, options: MembersOptions): Promise<ExitCode> {
  await showMesh(world, wanted, {
    isWatching: options.watch === true,
    lines: (mesh) => linesOf(world, mesh),
    json: ({ clusterId, updatedAt, phase, members: all, awaited }) => ({
      clusterId,
      updatedAt,
      phase,
      members: all,
      awaited,
    }),
    essence: ({ phase, members: all, awaited }) => [
      phase,
      awaited,
      all.map(({ heardAgoMs: _age, connection, ...member }) => [member, connection?.address]),
    ],
  })
  return EXIT.done
}

function linesOf(world: CliWorld, mesh: ClusterMesh): string {
  const head = ['MEMBER', 'CLOUD', 'STATUS', 'CONNECTION', 'ADDRESS', 'LAST SEEN']
  const awaited = mesh.awaited.map(
    (place) => `Awaited: ${machineName(place)} in ${place.cloud}, until ${timeWords(place.expiresAt)}.`,
  )
  return [formatTable(world.terminal, head, mesh.members.map(rowOf)), ...awaited].join('\n')
}

function rowOf(member: MeshMember): readonly string[] {
  const { role, cloud, status, connection, address = '', heardAgoMs, isSelf } = member
  const place = role === 'coordinator' ? 'coordinator' : machineName(member)
  const direct = connection === undefined ? '' : describeConnection(connection)
  const seen = isSelf || heardAgoMs === undefined ? '' : `${describeAge(heardAgoMs)} ago`
  return [place, cloud, status, isSelf ? 'itself' : direct, address, seen]
}

function describeConnection({ isRelayed, rttMs }: NonNullable<MeshMember['connection']>): string {
  const how = isRelayed ? 'relayed' : 'direct'
  return rttMs === undefined ? how : `${how} ${Math.round(rttMs)} ms`
}
