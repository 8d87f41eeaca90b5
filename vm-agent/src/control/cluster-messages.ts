import type { MemberView, Mesh, TraceEntry } from '@muster/mesh/mesh.ts'
import { machineNameIn } from '@muster/protocol/network/machine-name.ts'
import { withoutUndefined } from '@muster/protocol/without-undefined.ts'
import { isoTime } from '@muster/runtime/time/iso-time.ts'
import type { MemberLine, MembersMessage, ServicesMessage, TraceLine, TraceMessage } from './messages.ts'

/** Expiry times after this mean "never", as for members that the definition lists. */
const NO_EXPIRY_AFTER = 8_000_000_000_000
const MAX_TEXT_CHARS = 1_000

/** Builds the message for one service, or for all services of a mesh. */
export function servicesMessage(mesh: Mesh, service: string | undefined): ServicesMessage {
  const names = service === undefined ? mesh.services() : [service]
  return {
    type: 'services',
    cluster: mesh.cluster,
    standing: standingOf(mesh),
    services: names.map((name) => ({
      service: name,
      endpoints: mesh.resolve(name).map(({ service: _, ageMs, ports, ...endpoint }) => ({
        ...endpoint,
        ports: ports.map((port) => ({ ...port })),
        ageSeconds: secondsOf(ageMs),
      })),
    })),
  }
}

/** Builds the message that lists a mesh's members. */
export function membersMessage(mesh: Mesh): MembersMessage {
  const members = mesh.members().map((member) => memberLine(member, mesh))
  return { type: 'members', cluster: mesh.cluster, standing: standingOf(mesh), members }
}

/** Builds a message with trace entries. */
export function traceMessage(mesh: Mesh, entries: readonly TraceEntry[]): TraceMessage {
  return { type: 'trace', cluster: mesh.cluster, entries: entries.map(traceLine) }
}

/** Serializes a message without ages and round-trip times, so that equal strings mean that nothing changed. */
export function withoutAges(message: ServicesMessage | MembersMessage): string {
  const ages = new Set(['ageSeconds', 'lastSeenSecondsAgo', 'rttMs'])
  return JSON.stringify(message, (key, value: unknown) => (ages.has(key) ? undefined : value))
}

function standingOf(mesh: Mesh): ServicesMessage['standing'] {
  const phase = mesh.phase()
  switch (phase.phase) {
    case 'joining':
    case 'lapsed':
      return phase.problem === undefined ? { phase: phase.phase } : { phase: phase.phase, problem: cut(phase.problem) }
    case 'refused':
      return { phase: phase.phase, problem: phase.cause }
    case 'member':
    case 'left':
      return { phase: phase.phase }
  }
}

function memberLine(member: MemberView, mesh: Mesh): MemberLine {
  const { peer, isSelf, role, slot, status, lastSeenAgoMs, connection, address, program, certificateExpiresAt } = member
  const expires = certificateExpiresAt !== undefined && certificateExpiresAt < NO_EXPIRY_AFTER
  return {
    name: role === 'coordinator' ? role : machineNameIn(mesh.definition(), slot),
    peer,
    isSelf,
    role,
    ...slot,
    status,
    ...(member.isDraining ? { isDraining: true } : {}),
    ...(lastSeenAgoMs === undefined ? {} : { lastSeenSecondsAgo: secondsOf(lastSeenAgoMs) }),
    ...(connection === undefined ? {} : { connection: connectionOf(connection) }),
    ...withoutUndefined({ address, program }),
    ...(expires ? { certificateExpiresAt: isoTime(certificateExpiresAt) } : {}),
  }
}

function connectionOf(connection: NonNullable<MemberView['connection']>): NonNullable<MemberLine['connection']> {
  const { address, direction, isRelayed, rttMs, openedAt } = connection
  const rtt = rttMs === undefined ? {} : { rttMs: Math.round(rttMs * 10) / 10 }
  return { address, direction, isRelayed, ...rtt, openedAt: isoTime(openedAt) }
}

function traceLine({ at, event, peer, kind, text }: TraceEntry): TraceLine {
  const about = { ...withoutUndefined({ peer, kind }) }
  return { at: isoTime(at), event, ...about, text: cut(text) }
}

function secondsOf(ms: number): number {
  return Math.max(0, Math.round(ms / 100) / 10)
}

function cut(text: string): string {
  return text.slice(0, MAX_TEXT_CHARS)
}
