import { machineName, shortPeer } from '@muster/clusters/definition/slots.ts'
import { compareStrings } from '@muster/protocol/compare-strings.ts'
import { spanWords } from '@muster/protocol/format/duration.ts'
import { textTable } from '@muster/protocol/format/text-table.ts'
import type { CommandIo } from '@muster/runtime/commands/command-io.ts'
import { EXIT } from '@muster/runtime/lifecycle/exit.ts'
import { systemClock } from '@muster/runtime/time/clock.ts'
import type { Command } from 'commander'
import { askAgent } from '../control/ask-agent.ts'
import type { MemberLine, MembersMessage } from '../control/questions.ts'
import { type AskOptions, agentPlaceOf, followOf, withAskOptions } from './ask-options.ts'
import { runCommand } from './command-error.ts'
import { showMessages } from './show-messages.ts'
import { standingLine } from './standing-words.ts'

const HEAD = ['MEMBER', 'ROLE', 'CLOUD', 'STATUS', 'CONNECTION', 'ADDRESS', 'LAST SEEN', 'CERTIFICATE', 'PEER'] as const
/** Order of the table: members that keep the cluster together come first. */
const ROLES: readonly string[] = ['coordinator', 'cloud-agent', 'demand-owner', 'fixed', 'worker']
const STATUSES = ['alive', 'suspect', 'gone', 'left'] as const
const HELP = `
LAST SEEN is the time since the member's last record, CERTIFICATE the time until its
certificate ends; it is renewed long before. A member without CONNECTION is known through others.

Exit codes: 0 done, 69 no agent runs or it is in no cluster,
75 the agent is starting, busy, or of another version, 77 not permitted.`

/** Adds `members`: the members of the cluster, as this machine sees them. */
export function registerMembers(program: Command, io: CommandIo): void {
  withAskOptions(program.command('members').description('show who is in the cluster'))
    .option('--watch', 'show changes until stopped')
    .addHelpText('after', HELP)
    .action((flags: AskOptions) => runCommand(io, flags.json === true, () => members(io, flags)))
}

async function members(io: CommandIo, flags: AskOptions) {
  const question = { ask: 'members', follow: followOf(flags) } as const
  const messages = askAgent(await agentPlaceOf(io, flags), question, io.signal)
  await showMessages(io, flags, messages, (message) => linesOf(message, systemClock.now()))
  return EXIT.done
}

function linesOf(message: MembersMessage, now: number): readonly string[] {
  const standing = standingLine(message)
  const head = standing === undefined ? [] : [standing]
  const sorted = message.members.toSorted(compareMembers)
  if (sorted.length === 0) return [...head, `No member of cluster ${message.cluster} is known here yet.`]
  return [
    ...head,
    ...textTable(
      HEAD,
      sorted.map((member) => rowOf(member, now)),
    ),
    summaryOf(message),
  ]
}

function rowOf(member: MemberLine, now: number): readonly string[] {
  const { role, cloud, status, address, heardSecondsAgo, certificateExpiresAt, peer } = member
  const left = certificateExpiresAt === undefined ? undefined : (Date.parse(certificateExpiresAt) - now) / 1000
  return [
    machineName(member),
    role,
    cloud,
    member.isDraining === true ? `${status}, draining` : status,
    connectionOf(member),
    address ?? '',
    heardSecondsAgo === undefined ? '' : spanWords(heardSecondsAgo * 1000),
    certificateWords(left),
    shortPeer(peer),
  ]
}

function connectionOf({ isSelf, connection }: MemberLine): string {
  if (isSelf) return 'this machine'
  if (connection === undefined) return ''
  const way = connection.isRelayed ? 'relayed' : 'direct'
  return connection.rttMs === undefined ? way : `${way} ${connection.rttMs.toFixed(connection.rttMs < 10 ? 1 : 0)} ms`
}

function certificateWords(secondsLeft: number | undefined): string {
  if (secondsLeft === undefined) return ''
  return secondsLeft > 0 ? spanWords(secondsLeft * 1000) : 'expired'
}

function summaryOf({ members: all, cluster }: MembersMessage): string {
  const counts = STATUSES.map((status) => ({ status, count: all.filter((one) => one.status === status).length }))
  const words = counts.filter(({ count }) => count > 0).map(({ status, count }) => `${count} ${status}`)
  const connected = all.filter((one) => one.connection !== undefined).length
  return `${all.length} in cluster ${cluster}: ${words.join(', ')}; connected to ${connected}.`
}

function compareMembers(left: MemberLine, right: MemberLine): number {
  return (
    ROLES.indexOf(left.role) - ROLES.indexOf(right.role) ||
    compareStrings(left.cloud, right.cloud) ||
    compareStrings(left.service, right.service) ||
    left.slot - right.slot ||
    compareStrings(left.peer, right.peer)
  )
}
